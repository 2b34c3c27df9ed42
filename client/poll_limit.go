package client

import (
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The sizes of a consumer's first fetch, when nothing is known about the compression.
const (
	firstFetchBytes      = 16 << 10
	firstShareFetchBytes = 256
)

// ErrDeferred is the error with which a poll reports that a partition's next batch will be fetched again. Callers
// ignore it. It must not be retriable: kgo would hide it, but also drop the partition's earlier records in the response.
var ErrDeferred = errors.New("the response has used up its memory")

// pollLimit bounds the memory of a client that polls. kgo decompresses a whole response before it
// returns a record, so pollLimit adapts the size of fetches to the compression. If a response still
// needs twice its memory, the remaining batches are deferred. That is the exception, because kgo
// backs off from a partition with an error.
//
// Its invariants:
//
//  1. A new response ends the deferral, so a batch of any size is read.
//  2. No batch of a share group is deferred: kgo would acknowledge its records as a gap, and they
//     would be lost.
//  3. A fetch is never larger than the client's options allow.
type pollLimit struct {
	// Set by OnNewClient.
	client                      *kgo.Client
	size                        *fetchSize
	maxBytes, maxPartitionBytes int32
	isShare                     bool

	mu        sync.Mutex
	decoded   map[int32]int64 // of each broker's latest response
	deferring bool            // for all brokers, because Decompress does not know the broker
}

// fetchWait is how long a broker may wait for records.
const fetchWait = 500 * time.Millisecond

// limitPolls returns the options for one client.
func limitPolls() []kgo.Opt {
	l := &pollLimit{decoded: map[int32]int64{}}
	// A deferred partition waits for the fetch of the others, by default for five seconds if they are idle.
	return []kgo.Opt{kgo.WithHooks(l), kgo.WithDecompressor(l), kgo.FetchMaxWait(fetchWait)}
}

// OnNewClient implements kgo.HookNewClient.
func (l *pollLimit) OnNewClient(c *kgo.Client) {
	if l.client != nil {
		return // a copy of the client's options, for produce requests or single fetches
	}
	l.client = c
	l.maxBytes = c.OptValue(kgo.FetchMaxBytes).(int32)
	l.maxPartitionBytes = c.OptValue(kgo.FetchMaxPartitionBytes).(int32)
	l.isShare = c.OptValue(kgo.ShareGroup) != ""
	first := int64(firstFetchBytes)
	if l.isShare {
		first = firstShareFetchBytes
	}
	// A user who asks for larger fetches gets the memory for them.
	l.size = newFetchSize(max(decodedMemory(), 2*int64(l.maxPartitionBytes)), first)
	l.resize()
}

// resize applies the current size to the next fetches, and returns the memory for a response.
func (l *pollLimit) resize() int64 {
	bytes, memory := l.size.limits()
	l.client.UpdateFetchMaxBytes(int32(min(bytes, int64(l.maxBytes))), l.maxPartitionBytes)
	return memory
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (l *pollLimit) OnBrokerRead(b kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, _ error) {
	if key != int16(kmsg.Fetch) && key != int16(kmsg.ShareFetch) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.decoded[b.NodeID], l.deferring = 0, false
	l.size.observeResponse(b.NodeID, bytes)
	l.resize()
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (l *pollLimit) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.decoded[b.NodeID] += l.size.observeBatch(m)
	if memory := l.resize(); l.decoded[b.NodeID] > 2*memory && !l.isShare {
		l.deferring = true
	}
}

// Decompress implements kgo.Decompressor.
func (l *pollLimit) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	l.mu.Lock()
	deferring := l.deferring
	l.mu.Unlock()
	if deferring {
		return nil, ErrDeferred
	}
	out, err := decompressor{}.Decompress(src, codec)
	if l.isShare { // kgo does not call OnFetchBatchRead for share groups
		l.mu.Lock()
		defer l.mu.Unlock()
		l.size.observeBatch(kgo.FetchBatchMetrics{CompressedBytes: len(src), UncompressedBytes: len(out)})
		l.resize()
	}
	return out, err
}
