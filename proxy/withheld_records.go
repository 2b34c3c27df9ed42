package proxy

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A fetch can wait at the broker across a reload, for as long as the client asks. The new filters
// have not seen that request, so its response loses its records. A consumer fetches them again. A
// share consumer cannot, because it has acquired them: its session keeps them for the next response.

// mustWithhold reports whether a request is a fetch that the current filters should have seen.
func (c *conn) mustWithhold(request *pendingRequest) bool {
	if request.chain == nil || request.key != int16(kmsg.Fetch) && request.key != int16(kmsg.ShareFetch) {
		return false
	}
	chain := c.cluster.chain.Load()
	return chain != request.chain && chain.Watches(request.key)
}

// withholdRecords removes the records from a response that the filters have not seen yet, if
// mustWithhold says so. It first adds those that were withheld from the share session.
func (c *conn) withholdRecords(request *pendingRequest, resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		if !c.mustWithhold(request) {
			return
		}
		for _, t := range r.Topics {
			for i := range t.Partitions {
				t.Partitions[i].RecordBatches, t.Partitions[i].AbortedTransactions = []byte{}, nil
			}
		}
	case *kmsg.ShareFetchResponse:
		c.sessions.mu.Lock()
		defer c.sessions.mu.Unlock()
		s := request.share
		if s == nil {
			s = new(shareSession) // the broker delivers the records again when their locks expire
		}
		s.restoreWithheld(r)
		if c.mustWithhold(request) {
			s.withhold(r)
		}
	}
}

// withheldRecords are the acquired records of a partition that the client has not received.
type withheldRecords struct {
	topic     [16]byte
	partition kmsg.ShareFetchResponseTopicPartition
}

// withhold moves the records of a response to the session.
func (s *shareSession) withhold(r *kmsg.ShareFetchResponse) {
	for _, t := range r.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if len(p.AcquiredRecords) > 0 {
				s.withheld = append(s.withheld, withheldRecords{t.TopicID, kmsg.ShareFetchResponseTopicPartition{
					Partition: p.Partition, CurrentLeader: p.CurrentLeader,
					Records: bytes.Clone(p.Records), AcquiredRecords: p.AcquiredRecords,
				}})
			}
			p.Records, p.AcquiredRecords = []byte{}, nil
		}
	}
}

// restoreWithheld moves the withheld records to a response. It drops those of a partition that has
// an error or other records: the broker delivers them again when their locks expire.
func (s *shareSession) restoreWithheld(r *kmsg.ShareFetchResponse) {
	withheld := s.withheld
	s.withheld = nil
	if r.ErrorCode != 0 {
		return
	}
	for _, w := range withheld {
		i := slices.IndexFunc(r.Topics, func(t kmsg.ShareFetchResponseTopic) bool { return t.TopicID == w.topic })
		if i < 0 {
			i = len(r.Topics)
			r.Topics = append(r.Topics, kmsg.ShareFetchResponseTopic{TopicID: w.topic})
		}
		t := &r.Topics[i]
		j := slices.IndexFunc(t.Partitions, func(p kmsg.ShareFetchResponseTopicPartition) bool {
			return p.Partition == w.partition.Partition
		})
		if j < 0 {
			t.Partitions = append(t.Partitions, w.partition)
		} else if p := &t.Partitions[j]; p.ErrorCode == 0 && len(p.AcquiredRecords) == 0 {
			p.Records, p.AcquiredRecords = w.partition.Records, w.partition.AcquiredRecords
		}
	}
}
