package rpk

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/producer"
)

func (c *cli) produce() *cobra.Command {
	cmd := &cobra.Command{Use: "produce TOPIC", Short: "Produce the records on standard input", Args: cobra.ExactArgs(1)}
	format := cmd.Flags().StringP("format", "f", `%v\n`, "the format of the input")
	report := cmd.Flags().StringP("output-format", "o", `Produced to partition %p at offset %o with timestamp %d.\n`,
		"what to print for each record")
	key := cmd.Flags().StringP("key", "k", "", "the key of records that have none")
	pairs := cmd.Flags().StringArrayP("header", "H", nil, "add a header: `key:value`")
	partition := cmd.Flags().Int32P("partition", "p", -1, "produce to this partition")
	compression := cmd.Flags().StringP("compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	tombstone := cmd.Flags().BoolP("tombstone", "Z", false, "produce empty values as null")
	cmd.Flags().Bool("allow-auto-topic-creation", true, "has no effect: the broker's config decides")
	cmd.Flags().Int("acks", -1, "has no effect: all in-sync replicas acknowledge")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		in := c.In
		if *format == `%v\n` {
			in = &terminatedLines{in: in}
		}
		reader, err := kgo.NewRecordReader(in, *format)
		if err != nil {
			return fmt.Errorf("--format: %w", err)
		}
		formatter, err := kgo.NewRecordFormatter(*report)
		if err != nil {
			return fmt.Errorf("--output-format: %w", err)
		}
		var headers []kgo.RecordHeader
		for _, pair := range *pairs {
			name, value, err := cutPair(pair)
			if err != nil {
				return err
			}
			headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
		codecs, ok := producer.Codec(*compression)
		if !ok {
			return fmt.Errorf("--compression %s: must be none, gzip, snappy, lz4 or zstd", *compression)
		}
		opts := []kgo.Opt{kgo.DefaultProduceTopic(args[0]), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1),
			kgo.RecordDeliveryTimeout(brokerWait), kgo.ProducerBatchCompression(codecs...), kgo.MaxBufferedBytes(32 << 20)}
		if *partition >= 0 {
			opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		}
		s, err := c.connect(cmd.Context(), opts...)
		if err != nil {
			return err
		}
		defer s.kafka.Close()
		failed, fail := context.WithCancelCause(cmd.Context())
		defer fail(nil)
		for failed.Err() == nil {
			r, err := reader.ReadRecord()
			if err != nil {
				if !errors.Is(err, io.EOF) {
					fail(fmt.Errorf("cannot read a record: %w", err))
				}
				break
			}
			if len(r.Key) == 0 && *key != "" {
				r.Key = []byte(*key)
			}
			if len(r.Value) == 0 {
				if r.Value = []byte{}; *tombstone {
					r.Value = nil
				}
			}
			r.Partition, r.Headers = *partition, append(r.Headers, headers...)
			s.kafka.Produce(cmd.Context(), r, func(r *kgo.Record, err error) {
				if err == nil {
					_, err = c.Out.Write(formatter.AppendRecord(nil, r))
				}
				if err != nil {
					fail(fmt.Errorf("cannot produce to topic %q: %w", r.Topic, err))
				}
			})
		}
		if err := s.kafka.Flush(cmd.Context()); err != nil {
			return err
		}
		return context.Cause(failed)
	}
	return cmd
}

// terminatedLines adds a newline to input whose last line has none.
type terminatedLines struct {
	in            io.Reader
	inLine, ended bool
}

func (t *terminatedLines) Read(p []byte) (n int, err error) {
	if !t.ended {
		if n, err = t.in.Read(p); errors.Is(err, io.EOF) {
			t.ended, err = true, nil
		}
	} else if t.inLine {
		n = copy(p, "\n")
	} else {
		err = io.EOF
	}
	if n > 0 {
		t.inLine = p[n-1] != '\n'
	}
	return n, err
}
