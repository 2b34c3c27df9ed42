package v2

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/services/rest/consumer"
)

// offsetName is an offset of a partition in requests and answers.
type offsetName struct {
	Topic     string `json:"topic"`
	Partition number `json:"partition"`
	Offset    number `json:"offset"`
	Metadata  string `json:"metadata"`
}

func (a *API) getCommitted(q *request) (any, error) {
	var body partitionList
	found, err := q.readOptionalBody(&body)
	if err != nil {
		return nil, err
	}
	switch {
	case !found:
		return nil, errNoPartition
	case body.Partitions == nil:
		return nil, errNoList
	}
	wanted := make([]consumer.Partition, 0, len(body.Partitions))
	for _, p := range body.Partitions {
		one, err := checkPartition(p.Topic, p.Partition)
		if err != nil {
			return nil, err
		}
		wanted = append(wanted, one)
	}
	offsets := []offsetName{}
	err = a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		committed, err := i.Committed(ctx, wanted)
		for _, o := range committed {
			offsets = append(offsets,
				offsetName{
					Topic:     o.Topic,
					Partition: number(o.Partition),
					Offset:    number(o.At),
					Metadata:  o.Metadata,
				})
		}
		return err
	})
	return map[string][]offsetName{"offsets": offsets}, err
}

// commit commits the offsets behind the records that the body names, or behind all that the client
// has read. Redpanda's HTTP proxy calls the list partitions, and commits its offsets unchanged.
func (a *API) commit(q *request) (any, error) {
	var body struct {
		Offsets    []offsetName `json:"offsets"`
		Partitions []offsetName `json:"partitions"`
	}
	found, err := q.readOptionalBody(&body)
	if err != nil {
		return nil, err
	}
	var response any = []offsetName{} // as in Confluent's API
	list, step := body.Offsets, int64(1)
	switch {
	case body.Partitions != nil && body.Offsets != nil:
		return nil, unprocessable("specify either offsets or partitions")
	case body.Partitions != nil:
		response, list, step, found = nil, body.Partitions, 0, len(body.Partitions) > 0
	case found && body.Offsets == nil:
		return nil, unprocessable("offsets must not be null")
	}
	offsets := kadm.Offsets{}
	for _, o := range list {
		p, err := checkPartition(o.Topic, o.Partition)
		if err != nil {
			return nil, err
		}
		offsets.Add(kadm.Offset{Topic: p.Topic, Partition: p.Number, At: int64(o.Offset) + step,
			LeaderEpoch: -1, Metadata: o.Metadata})
	}
	return response, a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		if !found {
			return i.CommitRead(ctx)
		}
		return i.Commit(ctx, offsets)
	})
}

// moment is a time in a request: ISO 8601, or seconds since 1970.
type moment struct{ time.Time }

// UnmarshalJSON implements json.Unmarshaler.
func (m *moment) UnmarshalJSON(text []byte) error {
	if seconds, err := strconv.ParseFloat(string(bytes.Trim(text, `"`)), 64); err == nil {
		m.Time = time.UnixMilli(int64(seconds * 1000))
		return nil
	}
	return json.Unmarshal(text, &m.Time)
}

func (a *API) seek(q *request) (any, error) {
	var body struct {
		Offsets    []offsetName `json:"offsets"`
		Timestamps []struct {
			Topic     string `json:"topic"`
			Partition number `json:"partition"`
			Timestamp moment `json:"timestamp"`
			Metadata  string `json:"metadata"`
		} `json:"timestamps"`
	}
	if err := q.readBody(&body); err != nil {
		return nil, err
	}
	to := map[consumer.Partition]int64{}
	for _, o := range body.Offsets {
		p, err := checkPartition(o.Topic, o.Partition)
		if err != nil {
			return nil, err
		}
		if o.Offset < 0 {
			return nil, unprocessable(fmt.Sprintf("offset %d of %s is negative", o.Offset, p))
		}
		to[p] = int64(o.Offset)
	}
	return nil, a.useInstance(q, func(ctx context.Context, instance *consumer.Instance) error {
		if err := instance.Seek(ctx, to); err != nil {
			return err
		}
		for _, t := range body.Timestamps {
			p, err := checkPartition(t.Topic, t.Partition)
			if err != nil {
				return err
			}
			if err := instance.SeekTime(ctx, p, t.Timestamp.Time); err != nil {
				return err
			}
		}
		return nil
	})
}

func (a *API) seekStart(q *request) (any, error) {
	partitions, err := q.readPartitions()
	if err != nil {
		return nil, err
	}
	return nil, a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		return i.SeekStart(ctx, partitions)
	})
}

func (a *API) seekEnd(q *request) (any, error) {
	partitions, err := q.readPartitions()
	if err != nil {
		return nil, err
	}
	return nil, a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		return i.SeekEnd(ctx, partitions)
	})
}
