package old

import (
	"fmt"
	"strconv"
	"strings"
)

// kcat is the C library librdkafka, when it speaks the protocol of an old version of Kafka. The
// version must be below 0.10: from there on, librdkafka asks the broker and uses today's requests.
type kcat struct{ version string }

func (k kcat) command(addr string, args ...string) []string {
	return append([]string{"kcat", "-b", addr, "-X", "api.version.request=false",
		"-X", "broker.version.fallback=" + k.version}, args...)
}

func (k kcat) write(addr, topic string, sets []set) error {
	for _, s := range sets {
		var lines strings.Builder
		for _, r := range s.records {
			fmt.Fprintf(&lines, "%s\t%s\n", r.key, r.value)
		}
		command := k.command(addr, "-P", "-t", topic, "-p", "0", "-K", "\t", "-z", s.codec)
		if _, err := runProgram(lines.String(), command); err != nil {
			return err
		}
	}
	return nil
}

func (k kcat) read(addr, topic, group string, count int) ([]record, error) {
	// The lengths tell null from empty. If kcat fails, the end of its debug log is in the error.
	out, err := runProgram("", k.command(addr, "-X", "auto.offset.reset=earliest", "-q",
		"-d", "cgrp,fetch,topic", "-c", strconv.Itoa(count), "-f", `%o\t%T\t%K:%k\t%S:%s\n`,
		"-G", group, topic))
	if err != nil {
		return nil, err
	}
	records, err := parseOutput(out)
	for i := range records {
		r := &records[i]
		r.key = cutLength(r.key)
		r.value = cutLength(r.value)
		if r.time == 0 { // kcat prints this for records without a timestamp
			r.time = noTime
		}
	}
	return records, err
}

// cutLength removes the length before a key or value. The length of null is -1.
func cutLength(text string) string {
	length, text, _ := strings.Cut(text, ":")
	if length == "-1" {
		return null
	}
	return text
}
