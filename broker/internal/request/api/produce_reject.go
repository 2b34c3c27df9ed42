package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/record"
	"weir/security/acl"
)

// checkProduce reports whether a request has transactional batches, and returns why the request is
// refused as a whole: Kafka cannot parse its records, or they may not be part of a transaction
// (RequestUtils.hasTransactionalRecords).
func (s *Server) checkProduce(
	c *Call, q *kmsg.ProduceRequest,
) (transactional bool, code protocol.Code, message string) {
	transactional, err := hasTransactional(q)
	switch {
	case err != nil && err.Code == protocol.UnknownServerError:
		return transactional, err.Code, ""
	case err != nil:
		return transactional, err.Code, err.Detail()
	case transactional && (q.TransactionID == nil ||
		!s.may(c.Session, acl.Write, acl.TransactionalID, *q.TransactionID)):
		return transactional, protocol.TransactionalIDAuthorizationFailed, ""
	case c.Header.Version < 3: // Kafka checks the records of old clients in each partition
		return transactional, protocol.None, ""
	}
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			if err := record.CheckSet(q.Topics[i].Partitions[j].Records, c.Header.Version); err != nil {
				return transactional, err.Code, ""
			}
		}
	}
	return transactional, protocol.None, ""
}

// hasTransactional reports whether the records of any partition start with a transactional batch.
func hasTransactional(q *kmsg.ProduceRequest) (bool, *record.Error) {
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			if t, err := record.Transactional(q.Topics[i].Partitions[j].Records); t || err != nil {
				return t, err
			}
		}
	}
	return false, nil
}
