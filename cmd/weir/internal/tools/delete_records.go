package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

func runDeleteRecords(ctx context.Context, args []string, s Streams) int {
	o := flags.NewOptions(false)
	cluster := connection{
		o.Value("bootstrap-server", "server(s) to use for bootstrapping", "REQUIRED: The brokers to connect to first."),
		o.Value("command-config", "command config property file path", "A properties file for the admin client."),
	}
	file := o.Value("offset-json-file", "Offset json file path",
		"REQUIRED: A JSON file with the first offset to keep in each partition:\n"+
			"{\"partitions\":\n  [{\"topic\": \"foo\", \"partition\": 1, \"offset\": 1}],\n \"version\":1\n}")
	code, done := s.start(o, args, "This tool helps to delete records of the given partitions down to the specified "+
		"offset.", cluster.server, file)
	if done {
		return code
	}
	if err := deleteRecords(ctx, s, cluster, file.Text()); err != nil {
		return s.misuse(err)
	}
	return 0
}

func deleteRecords(ctx context.Context, s Streams, cluster connection, path string) error {
	c, err := s.connect(cluster)
	if err != nil {
		return err
	}
	defer c.Close()
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("Unable to read file %s", path)
	}
	partitions, before, err := parseOffsets(text)
	if err != nil {
		return err
	}
	fmt.Fprintln(s.Out, "Executing records delete operation")
	results, err := c.DeleteRecords(ctx, partitions, before)
	if err != nil {
		return err
	}
	fmt.Fprintln(s.Out, "Records delete operation completed:")
	for _, p := range partitions {
		if r := results[p]; r.Err != nil {
			fmt.Fprintf(s.Out, "partition: %s\terror: %s\n", p, client.Java(r.Err))
		} else {
			fmt.Fprintf(s.Out, "partition: %s\tlow_watermark: %d\n", p, r.Offset)
		}
	}
	return nil
}

// parseOffsets reads the file of --offset-json-file.
func parseOffsets(text []byte) ([]client.TopicPartition, map[client.TopicPartition]int64, error) {
	var file struct {
		Version    *int
		Partitions []struct {
			Topic     *string
			Partition *int32
			Offset    *int64
		}
	}
	if !json.Valid(text) {
		return nil, nil, errors.New("The input string is not a valid JSON")
	}
	if err := decodeJSON(text, &file); err != nil {
		return nil, nil, err
	}
	switch {
	case file.Version != nil && *file.Version != 1:
		return nil, nil, fmt.Errorf("Not supported version field value %d", *file.Version)
	case file.Partitions == nil:
		return nil, nil, errors.New("Missing partitions field")
	}
	var order []client.TopicPartition
	before := map[client.TopicPartition]int64{}
	var twice []string
	for _, p := range file.Partitions {
		for _, field := range []struct {
			name    string
			missing bool
		}{{"topic", p.Topic == nil}, {"partition", p.Partition == nil}, {"offset", p.Offset == nil}} {
			if field.missing {
				return nil, nil, fmt.Errorf("No such field exists: `%s`", field.name)
			}
		}
		tp := client.TopicPartition{Topic: *p.Topic, Partition: *p.Partition}
		if _, ok := before[tp]; ok {
			twice = append(twice, tp.String())
		} else {
			order = append(order, tp)
		}
		before[tp] = *p.Offset
	}
	if len(twice) > 0 {
		return nil, nil, errors.New("Offset json file contains duplicate topic partitions: " + strings.Join(twice, ","))
	}
	client.HashOrderFunc(order, 0, client.TopicPartition.HashCode)
	return order, before, nil
}
