package peek

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client"
	"weir/client/fetch"
	"weir/protocol"
)

const (
	probedAtOnce   = 8
	maxProbedBatch = 4 << 20 // bytes after decompression
)

// FindSchemaTopics returns the topics in which a schema registry is known to store its schemas or keys.
//
// Brokers do not know the configs of a registry in another process. So a topic with another name than
// the default is recognized by its single partition and the key of its first record. That needs Read,
// and gives up after detailTimeout, because a damaged topic must remain deletable.
func FindSchemaTopics(ctx context.Context, c *client.Client, names ...string) (found []string) {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := c.WithTimeout(ctx, detailTimeout)
	defer cancel()
	topics, _ := kadm.NewClient(c.Client).ListTopicsWithInternal(ctx, names...) // without them, only the name decides
	stores := make([]bool, len(names))
	slots := make(chan struct{}, probedAtOnce)
	var running sync.WaitGroup
	for i, name := range names {
		if name == client.DefaultSchemaTopic || protocol.IsKeyTopic(name) {
			stores[i] = !errors.Is(topics[name].Err, kerr.UnknownTopicOrPartition)
		} else if len(topics[name].Partitions) == 1 {
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				stores[i] = isRegistryKey(firstKey(ctx, c, name))
			})
		}
	}
	running.Wait()
	for i, name := range names {
		if stores[i] && !slices.Contains(found, name) {
			found = append(found, name)
		}
	}
	return found
}

// firstKey returns the key of the first record in partition 0, or nil if it cannot be read.
func firstKey(ctx context.Context, c *client.Client, topic string) []byte {
	r, err := batchReader(ctx, c, topic)
	if err != nil {
		return nil
	}
	r.Decompress = fetch.DecompressWithin(maxProbedBatch)
	b := r.Bounds(ctx, []int32{0}, time.Time{}, 0)[0]
	for from := b.Start; b.Err == nil && from < b.End; {
		chunk := r.Fetch(ctx, fetch.Span{Begin: from, From: from, To: b.End, End: b.End})
		if len(chunk.Records) > 0 {
			return chunk.Records[0].Key
		}
		from, b.Err = chunk.Next, chunk.Err
	}
	return nil
}

// isRegistryKey reports whether a key has the members that all keys in Confluent's format have.
func isRegistryKey(data []byte) bool {
	var key struct {
		Kind  string `json:"keytype"`
		Magic *int   `json:"magic"`
	}
	return json.Unmarshal(data, &key) == nil && key.Kind != "" && key.Magic != nil
}
