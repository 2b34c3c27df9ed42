package encrypt

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// fetchNeeds tells what the filter does with the response to a Fetch request.
type fetchNeeds uint8

const (
	decryptsRecords fetchNeeds = 1 << iota
	learnsSession
)

// checkFetch finds out whether the response may have encrypted records. If the filter does not know
// the fetch session, because the filter is newer, the client has to start another.
func (f *Filter) checkFetch(x *filter.Exchange, q *kmsg.FetchRequest) (kmsg.Response, error) {
	if err := f.ids.Resolve(x, q); err != nil {
		return nil, err
	}
	var needs fetchNeeds
	if f.namesEncrypted(x, q) {
		needs = decryptsRecords
	}
	switch session := (sessionKey{x.Broker, q.SessionID}); {
	case q.SessionEpoch == 0 && q.Version >= 7:
		needs |= learnsSession
	case q.SessionEpoch > 0:
		encrypted, known := f.sessions.find(session)
		if !known {
			resp := kmsg.NewPtrFetchResponse()
			resp.ErrorCode = int16(protocol.FetchSessionIDNotFound)
			return resp, nil
		}
		if !encrypted && needs != 0 {
			f.sessions.set(session, true)
		}
		if encrypted {
			needs = decryptsRecords
		}
	}
	if needs == 0 {
		x.SkipResponse()
	}
	x.Set(needs)
	return nil, nil
}

// decryptFetch decrypts the records in a response.
func (f *Filter) decryptFetch(exchange *filter.Exchange, r *kmsg.FetchResponse) error {
	needs, _ := exchange.Get().(fetchNeeds)
	if needs&learnsSession != 0 && r.SessionID != 0 {
		f.sessions.set(sessionKey{exchange.Broker, r.SessionID}, needs&decryptsRecords != 0)
	}
	ctx, cancel := context.WithTimeout(exchange.Context, patience)
	defer cancel()
	for i := range r.Topics {
		topic := &r.Topics[i]
		name := f.topicName(topic.Topic, topic.TopicID)
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			if name == "" && len(p.RecordBatches) > 0 {
				r.Topics = nil
				return filter.Refuse(protocol.FetchSessionIDNotFound, "the topic id is unknown")
			}
			if !f.encrypts(exchange, name) || p.ErrorCode != 0 {
				continue
			}
			if code := f.decryptPartition(ctx, exchange, name, p); code != protocol.None {
				p.ErrorCode = int16(code)
				p.HighWatermark = -1
				p.LastStableOffset = -1
				p.AbortedTransactions = nil
				p.RecordBatches = []byte{} // librdkafka reads no error code beside null
			}
		}
	}
	return nil
}

// decryptPartition decrypts the records of a partition. If the first batch is valid, but a later
// one is not, the client gets the records before the error, and the error with its next request.
func (f *Filter) decryptPartition(
	ctx context.Context, x *filter.Exchange, topic string, p *kmsg.FetchResponseTopicPartition,
) protocol.Code {
	switch {
	case !f.mayRead(x.Client):
		x.Code = protocol.TopicAuthorizationFailed
		return x.Code
	case x.Version < 4: // such clients get messages instead of batches
		return protocol.UnsupportedVersion
	case len(p.RecordBatches) == 0:
		return protocol.None
	}
	out := x.ResponseBuffer(len(p.RecordBatches))
	records, err := f.decryptRecords(ctx, out[:0], topic, p.RecordBatches)
	if err != nil && len(records) == 0 {
		return f.reportFailure(topic, p.Partition, err)
	}
	p.RecordBatches = records
	return protocol.None
}

// checkShareFetch refuses requests for topics that the client may not read. The cluster must not
// see them, because it would count the records as delivered.
func (f *Filter) checkShareFetch(x *filter.Exchange, q *kmsg.ShareFetchRequest) (kmsg.Response, error) {
	if err := f.ids.Resolve(x, q); err != nil {
		return nil, err
	}
	if !f.mayRead(x.Client) && f.namesEncrypted(x, q) {
		return nil, filter.Refuse(protocol.TopicAuthorizationFailed, "the client is not authorized to "+
			"decrypt this topic")
	}
	return nil, nil
}

// decryptShareFetch decrypts the records in a response. An error applies to the whole partition: if
// some records were missing, the client would acknowledge them as gaps.
func (f *Filter) decryptShareFetch(exchange *filter.Exchange, r *kmsg.ShareFetchResponse) error {
	ctx, cancel := context.WithTimeout(exchange.Context, patience)
	defer cancel()
	for i := range r.Topics {
		name := f.ids.Name(r.Topics[i].TopicID)
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			if len(p.Records) == 0 || name != "" && !f.encrypts(exchange, name) {
				continue
			}
			if name == "" { // the session is older than the filter
				r.Topics = nil
				return filter.Refuse(protocol.ShareSessionNotFound, "the topic id is unknown")
			}
			code := protocol.TopicAuthorizationFailed
			if f.mayRead(exchange.Client) {
				out := exchange.ResponseBuffer(len(p.Records))
				records, err := f.decryptRecords(ctx, out[:0], name, p.Records)
				if err == nil {
					p.Records = records
					continue
				}
				code = f.reportFailure(name, p.Partition, err)
			}
			p.ErrorCode = int16(code)
			p.Records = []byte{}
			p.AcquiredRecords = nil
		}
	}
	return nil
}

// reportFailure logs why a partition cannot be decrypted, and returns the code for the client. The
// log names each batch once, although clients try again.
func (f *Filter) reportFailure(topic string, partition int32, err error) protocol.Code {
	var failed *batchError
	if !errors.As(err, &failed) || !failed.isFinal() {
		return protocol.KafkaStorageError // consumers try again; the keyring has logged the cause
	}
	if f.reported.isNew(place{topic, partition, failed.first}) {
		f.log.Warn("encrypt: a batch cannot be decrypted", "topic", topic, "partition", partition,
			"offset", failed.first, "next", failed.next, "err", failed.cause)
	}
	// Consumers of franz-go would try again without an end after CORRUPT_MESSAGE.
	return protocol.InvalidRecord
}
