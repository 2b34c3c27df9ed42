package clients

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

type kcat struct{}

func (kcat) command(to Target, args ...string) *exec.Cmd {
	all := []string{"-b", to.Bootstrap, "-X", "security.protocol=" + to.protocol()}
	if to.CA != "" {
		all = append(all, "-X", "ssl.ca.location="+to.CA)
	}
	if to.User != "" {
		all = append(all, "-X", "sasl.mechanism=PLAIN",
			"-X", "sasl.username="+to.User, "-X", "sasl.password="+to.Password)
	}
	cmd := exec.Command("kcat", append(all, args...)...)
	cmd.Env = append(os.Environ(), "KCAT_CONFIG="+os.DevNull) // instead of the user's configs
	return cmd
}

func (k kcat) producer(t testing.TB, to Target) (*Producer, error) {
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Fatal(err)
	}
	send := func(ctx context.Context, topic string, records []Record) error {
		const afterKey, afterValue = "\x1f", "\x1e"
		var input []byte
		for _, r := range records {
			if strings.ContainsAny(r.Key+r.Value, afterKey+afterValue) {
				return fmt.Errorf("kcat cannot send the bytes %q, which delimit its input", afterKey+afterValue)
			}
			input = append(input, r.Key+afterKey+r.Value+afterValue...)
		}
		p := start(t, k.command(to, "-P", "-t", topic, "-Z", "-K", afterKey, "-D", afterValue),
			func(output *bufio.Reader) error { _, err := output.ReadByte(); return err })
		defer context.AfterFunc(ctx, p.kill)()
		_, err := p.input.Write(input)
		_ = p.input.Close() // fails only if the process has exited
		return errors.Join(p.wait(ctx), err)
	}
	return &Producer{send: send, close: func() error { return nil }}, nil
}

func (k kcat) consumer(t testing.TB, to Target, group, topic string, c *Consumer) error {
	var mu sync.Mutex
	uncommitted := map[int32]int64{} // the next offset of each partition
	cmd := k.command(to, "-u", "-f", "%p %o %K %S\n%k%s", "-X", "auto.offset.reset=earliest", "-G", group, topic)
	p := start(t, cmd, func(output *bufio.Reader) error {
		r, err := readKcatRecord(output)
		if err == nil {
			mu.Lock()
			uncommitted[r.Partition] = r.Offset + 1
			mu.Unlock()
			c.received(r)
		}
		return err
	})
	p.consumeFor(c)
	c.commit = func(ctx context.Context) error {
		mu.Lock()
		want := maps.Clone(uncommitted)
		mu.Unlock()
		if err := awaitCommit(ctx, t, p, to, group, topic, maps.Clone(want)); err != nil {
			return err // the next Commit must wait for these offsets too
		}
		mu.Lock()
		defer mu.Unlock()
		maps.DeleteFunc(uncommitted, func(partition int32, offset int64) bool { return want[partition] == offset })
		return nil
	}
	c.close = func() error {
		_ = cmd.Process.Signal(syscall.SIGTERM) // fails only if the process has exited
		return p.close(t)
	}
	return nil
}

func readKcatRecord(output *bufio.Reader) (r Record, err error) {
	line, err := output.ReadString('\n')
	if err != nil {
		return r, err
	}
	var keySize, valueSize int // -1 for null
	if _, err := fmt.Sscan(line, &r.Partition, &r.Offset, &keySize, &valueSize); err != nil {
		return r, fmt.Errorf("kcat printed %q instead of a record", line)
	}
	keySize = max(keySize, 0)
	data := make([]byte, keySize+max(valueSize, 0))
	_, err = io.ReadFull(output, data)
	r.Key, r.Value = string(data[:keySize]), string(data[keySize:])
	return r, err
}

// awaitCommit asks with another client until kcat has committed at least these offsets.
func awaitCommit(ctx context.Context, t testing.TB, p *process, to Target, group, topic string, want map[int32]int64) error {
	client, err := franzGo{}.client(t, to)
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		committed, err := kadm.NewClient(client).FetchOffsets(ctx, group)
		maps.DeleteFunc(want, func(partition int32, offset int64) bool { return committed[topic][partition].At >= offset })
		if topics, err := kadm.NewClient(client).ListTopics(ctx, topic); err == nil && topics.Error() == nil {
			// The topic may have been replaced by one with fewer partitions.
			maps.DeleteFunc(want, func(partition int32, _ int64) bool { return int(partition) >= len(topics[topic].Partitions) })
		}
		if len(want) == 0 {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
			continue
		case <-p.exited:
			err = p.stopped()
		case <-ctx.Done():
			err = errors.Join(ctx.Err(), err)
		}
		return fmt.Errorf("kcat has not committed the offsets %v: %w%s", want, err, p.log())
	}
}
