package client

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/sys/budget"
	"weir/protocol/record"
)

const (
	// The least and the most memory for the records of one response from every broker. A command needs
	// several times as much: for the records that it prints meanwhile, their text, and garbage.
	decodedBytes     = 2 << 20
	mostDecodedBytes = 8 << 20
	// recordOverhead is the memory that a decoded record needs beside its data.
	recordOverhead = 200
)

// decodedMemory returns the memory for the records of one response from every broker.
var decodedMemory = func() int64 { return decodedWithin(budget.Process().Limits) }

// decodedWithin allows more where memory is not short, because each response costs a round trip and
// a visit of all partitions.
func decodedWithin(l budget.Limits) int64 {
	if l.Memory == 0 {
		return mostDecodedBytes
	}
	return min(max(l.Memory/128, decodedBytes), mostDecodedBytes)
}

// fetchSize chooses how many bytes to fetch, so that a response fits its part of the memory after
// decompression. It predicts from earlier batches, so it bounds nothing by itself: it keeps a
// consumer from fetching what it would have to discard. It is safe for concurrent use.
type fetchSize struct {
	mu      sync.Mutex
	memory  int64 // for all brokers together
	brokers map[int32]bool
	bytes   int64
}

func newFetchSize(memory, first int64) *fetchSize {
	return &fetchSize{memory: memory, brokers: map[int32]bool{}, bytes: first}
}

// limits returns the size of the next fetch, and the memory for its records.
func (f *fetchSize) limits() (bytes, memory int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return max(1, min(f.bytes, f.perBroker())), f.perBroker()
}

func (f *fetchSize) perBroker() int64 {
	return max(1, f.memory/int64(max(1, len(f.brokers))))
}

// observeResponse raises the size if it may have limited a response. The short responses of idle
// partitions say nothing about the records that follow.
func (f *fetchSize) observeResponse(broker int32, bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.brokers[broker] = true
	if 2*int64(bytes) >= f.bytes {
		f.bytes += f.bytes/2 + 1
	}
	f.bytes = min(f.bytes, f.perBroker())
}

// observeBatch lowers the size to what fits if all batches expand like this one. It returns the
// memory that the batch needs.
func (f *fetchSize) observeBatch(m kgo.FetchBatchMetrics) int64 {
	needs := record.HeaderSize + int64(m.UncompressedBytes) + recordOverhead*int64(m.NumRecords)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bytes = min(f.bytes, f.perBroker()*(record.HeaderSize+int64(m.CompressedBytes))/needs)
	return needs
}
