package tools

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"weir/client"
)

// anyDir lets the broker choose a log directory.
const anyDir = "any"

// move is the new place of a partition.
type move struct {
	client.TopicPartition
	replicas []int32
	dirs     []string
}

// moves is the content of the file in --reassignment-json-file.
type moves []move

// partitions returns the new replicas by partition.
func (m moves) partitions() map[client.TopicPartition][]int32 {
	out := map[client.TopicPartition][]int32{}
	for _, p := range m {
		out[p.TopicPartition] = p.replicas
	}
	return out
}

// dirs returns the log directories that the file gives to replicas.
func (m moves) dirs() map[client.Replica]string {
	out := map[client.Replica]string{}
	for _, p := range m {
		for i, d := range p.dirs {
			if d != anyDir {
				out[client.Replica{TopicPartition: p.TopicPartition, Broker: p.replicas[i]}] = d
			}
		}
	}
	return out
}

// readJSON reads a file with a version.
func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return errors.New("Unable to read file " + path)
	}
	var v struct{ Version *int }
	if !json.Valid(text) {
		return errors.New("The input string is not a valid JSON")
	}
	if err := decodeJSON(text, &v); err != nil {
		return err
	}
	if v.Version != nil && *v.Version != 1 {
		return fmt.Errorf("Not supported version field value %d", *v.Version)
	}
	return decodeJSON(text, into)
}

func readMoves(path string) (moves, error) {
	var file struct {
		Partitions []struct {
			Topic     *string
			Partition *int32
			Replicas  *[]int32
			Dirs      *[]string `json:"log_dirs"`
		}
	}
	if err := readJSON(path, &file); err != nil {
		return nil, err
	}
	var all moves
	for _, p := range file.Partitions {
		for _, field := range []struct {
			name    string
			missing bool
		}{{"topic", p.Topic == nil}, {"partition", p.Partition == nil}, {"replicas", p.Replicas == nil}} {
			if field.missing {
				return nil, fmt.Errorf("No such field exists: `%s`", field.name)
			}
		}
		m := move{client.TopicPartition{Topic: *p.Topic, Partition: *p.Partition}, *p.Replicas, nil}
		if p.Dirs == nil {
			m.dirs = slices.Repeat([]string{anyDir}, len(m.replicas))
		} else if m.dirs = *p.Dirs; len(m.dirs) != len(m.replicas) {
			return nil, fmt.Errorf("Size of replicas list [%s] is different from size of log dirs list [%s] for "+
				"partition %s",
				joinIDs(m.replicas, ", "), strings.Join(m.dirs, ", "), m.TopicPartition)
		}
		all = append(all, m)
	}
	return all, nil
}

// check returns an error if the plan cannot be executed.
func (m moves) check() error {
	if len(m) == 0 {
		return errors.New("Partition reassignment list cannot be empty")
	}
	var seen, twice []client.TopicPartition
	var repeated []string
	for _, move := range m {
		if len(move.replicas) == 0 {
			return errors.New("Partition replica list cannot be empty")
		}
		if slices.Contains(seen, move.TopicPartition) && !slices.Contains(twice, move.TopicPartition) {
			twice = append(twice, move.TopicPartition)
		}
		seen = append(seen, move.TopicPartition)
		if again := duplicates(move.replicas); len(again) > 0 {
			repeated = append(repeated, fmt.Sprintf("%s contains multiple entries for %s",
				move.TopicPartition, joinIDs(again, ",")))
		}
	}
	if len(twice) > 0 {
		client.HashOrderFunc(twice, 0, client.TopicPartition.HashCode)
		names := make([]string, len(twice))
		for i, partition := range twice {
			names[i] = partition.String()
		}
		return errors.New("Partition reassignment contains duplicate topic partitions: " + strings.Join(names, ","))
	}
	if len(repeated) > 0 {
		return errors.New("Partition replica lists may not contain duplicate entries: " + strings.Join(repeated, ". "))
	}
	return nil
}

// duplicates returns the values that occur more than once, sorted.
func duplicates[T int32 | string](all []T) []T {
	var out []T
	for i, v := range all {
		if slices.Contains(all[:i], v) && !slices.Contains(out, v) {
			out = append(out, v)
		}
	}
	slices.Sort(out)
	return out
}

// assignmentJSON prints partitions as --reassignment-json-file needs them.
func assignmentJSON(replicas map[client.TopicPartition][]int32, dirs map[client.Replica]client.LogDirs) string {
	type partition struct {
		Topic     string   `json:"topic"`
		Partition int32    `json:"partition"`
		Replicas  []int32  `json:"replicas"`
		Dirs      []string `json:"log_dirs"`
	}
	file := struct {
		Version    int         `json:"version"`
		Partitions []partition `json:"partitions"`
	}{1, []partition{}}
	for _, p := range client.SortedPartitions(replicas) {
		row := partition{Topic: p.Topic, Partition: p.Partition, Replicas: replicas[p], Dirs: nil}
		for _, id := range replicas[p] {
			row.Dirs = append(row.Dirs, otherwise(dirs[client.Replica{TopicPartition: p, Broker: id}].Current, anyDir))
		}
		file.Partitions = append(file.Partitions, row)
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(file); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(b.String())
}

// readTopics reads the files of --topics-to-move-json-file and --broker-list.
func readTopics(path, list string) (topics []string, brokers []int32, err error) {
	for id := range strings.SplitSeq(list, ",") {
		n, err := strconv.ParseInt(id, 10, 32)
		if err != nil {
			return nil, nil, fmt.Errorf("For input string: %q", id)
		}
		brokers = append(brokers, int32(n))
	}
	if twice := duplicates(brokers); len(twice) > 0 {
		return nil, nil, fmt.Errorf("Broker list contains duplicate entries: [%s]", joinIDs(twice, ", "))
	}
	var file struct{ Topics []struct{ Topic *string } }
	if err := readJSON(path, &file); err != nil {
		return nil, nil, err
	}
	for _, t := range file.Topics {
		if t.Topic == nil {
			return nil, nil, errors.New("No such field exists: `topic`")
		}
		topics = append(topics, *t.Topic)
	}
	if twice := duplicates(topics); len(twice) > 0 {
		return nil, nil, fmt.Errorf("List of topics to reassign contains duplicate entries: [%s]",
			strings.Join(twice, ", "))
	}
	return topics, brokers, nil
}
