package rpk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// consumer is a run of topic consume.
type consumer struct {
	*cli
	format, offset, group string
	limit                 int
	partitions            []int32
	pretty                bool

	formatter *kgo.RecordFormatter            // nil for JSON
	ends      map[client.TopicPartition]int64 // of the unfinished partitions; nil without --offset :end
}

func (c *cli) consume() *cobra.Command {
	k := &consumer{cli: c}
	cmd := &cobra.Command{Use: "consume TOPIC...", Short: "Print records", Args: cobra.MinimumNArgs(1), RunE: k.run}
	cmd.Flags().StringVarP(&k.format, "format", "f", "json", `json, or a format such as '%k %v\n'`)
	cmd.Flags().StringVarP(&k.offset, "offset", "o", "start", offsetForms)
	cmd.Flags().StringVarP(&k.group, "group", "g", "", "consume in this group")
	cmd.Flags().IntVarP(&k.limit, "num", "n", 0, "exit after this many records")
	cmd.Flags().Int32SliceVarP(&k.partitions, "partitions", "p", nil, "consume only these partitions")
	cmd.Flags().BoolVar(&k.pretty, "pretty-print", true, "indent JSON")
	cmd.MarkFlagsMutuallyExclusive("group", "partitions")
	return cmd
}

const offsetForms = "start, end, N, +N, -N or :end"

func parseOffset(text string) (from kgo.Offset, untilEnd bool, err error) {
	from = kgo.NewOffset()
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case slices.Contains([]string{"start", "oldest", ":end", "start:end", "0:end"}, text):
		return from.AtStart(), strings.HasSuffix(text, ":end"), nil
	case text == "end" || text == "newest":
		return from.AtEnd(), false, nil
	case err != nil:
		return from, false, fmt.Errorf("--offset %s: this image supports only %s", text, offsetForms)
	case text[0] == '+':
		return from.AtStart().Relative(n), false, nil
	case text[0] == '-':
		return from.AtEnd().Relative(n), false, nil
	}
	return from.At(n), false, nil
}

func (k *consumer) run(cmd *cobra.Command, topics []string) error {
	from, untilEnd, err := parseOffset(k.offset)
	if err != nil {
		return err
	}
	if untilEnd && k.group != "" {
		return errors.New("this image does not support --offset :end in a group: use --num")
	}
	if k.format != "json" {
		if k.formatter, err = kgo.NewRecordFormatter(k.format); err != nil {
			return fmt.Errorf("--format: %w", err)
		}
	}
	// A signal must not prevent the commit.
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	s, err := k.connect(ctx, k.clientOptions(topics, from)...)
	if err != nil {
		return err
	}
	defer s.kafka.Close()
	if untilEnd {
		if err := k.readEnds(ctx, s, topics); err != nil {
			return fmt.Errorf("cannot list the offsets of %s: %w", strings.Join(topics, ", "), err)
		}
	}
	err = k.poll(ctx, s.kafka)
	if stop(); err != nil || k.group == "" {
		return err
	}
	return s.kafka.CommitMarkedOffsets(cmd.Context())
}

func (k *consumer) clientOptions(topics []string, from kgo.Offset) []kgo.Opt {
	// The last record before an end offset can be a transaction marker.
	opts := []kgo.Opt{kgo.ConsumeResetOffset(from), kgo.KeepControlRecords(), kgo.AllowAutoTopicCreation()}
	if k.group != "" {
		opts = append(opts, kgo.ConsumerGroup(k.group), kgo.AutoCommitMarks())
	}
	if len(k.partitions) == 0 {
		return append(opts, kgo.ConsumeTopics(topics...))
	}
	assigned := map[string]map[int32]kgo.Offset{}
	for _, topic := range topics {
		assigned[topic] = map[int32]kgo.Offset{}
		for _, p := range k.partitions {
			assigned[topic][p] = from
		}
	}
	return append(opts, kgo.ConsumePartitions(assigned))
}

func (k *consumer) readEnds(ctx context.Context, s *session, topics []string) error {
	starts, ends, err := s.offsets(ctx, topics...)
	k.ends = map[client.TopicPartition]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > starts[end.Topic][end.Partition].Offset &&
			(len(k.partitions) == 0 || slices.Contains(k.partitions, end.Partition)) {
			k.ends[client.TopicPartition{Topic: end.Topic, Partition: end.Partition}] = end.Offset
		}
	})
	return err
}

func (k *consumer) poll(ctx context.Context, kafka *kgo.Client) error {
	for printed := 0; k.ends == nil || len(k.ends) > 0; {
		fetches := kafka.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}
		for _, e := range fetches.Errors() {
			if errors.Is(e.Err, client.ErrDeferred) {
				continue
			}
			err := fmt.Errorf("cannot consume topic %q: %w", e.Topic, e.Err)
			if !kerr.IsRetriable(err) && !isUnavailable(err) {
				return err
			}
			fmt.Fprintf(k.Err, "rpk: %v; retrying\n", err)
		}
		for r := range fetches.RecordsAll() {
			at := client.TopicPartition{Topic: r.Topic, Partition: r.Partition}
			end := k.ends[at]
			if r.Offset+1 >= end {
				delete(k.ends, at)
			}
			if r.Attrs.IsControl() || k.ends != nil && r.Offset >= end {
				continue
			}
			if err := k.print(r); err != nil {
				return err
			}
			kafka.MarkCommitRecords(r)
			if printed++; printed == k.limit {
				return nil
			}
		}
	}
	return nil
}

func (k *consumer) print(r *kgo.Record) error {
	if k.formatter != nil {
		_, err := k.Out.Write(k.formatter.AppendRecord(nil, r))
		return err
	}
	type header struct {
		Key   string `json:"key"`
		Value string `json:"value"`
	}
	record := struct {
		Topic     string   `json:"topic"`
		Key       string   `json:"key,omitempty"`
		Value     *string  `json:"value,omitempty"`
		Headers   []header `json:"headers,omitempty"`
		Timestamp int64    `json:"timestamp"`
		Partition int32    `json:"partition"`
		Offset    int64    `json:"offset"`
	}{Topic: r.Topic, Key: string(r.Key), Timestamp: r.Timestamp.UnixMilli(), Partition: r.Partition, Offset: r.Offset}
	if r.Value != nil {
		record.Value = new(string(r.Value))
	}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, header{h.Key, string(h.Value)})
	}
	encoder := json.NewEncoder(k.Out)
	if k.pretty {
		encoder.SetIndent("", "  ")
	}
	return encoder.Encode(record)
}
