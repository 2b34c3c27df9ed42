package txn

import "math"

// Ending is how a transaction ends that was open when its broker stopped.
type Ending struct {
	ProducerID int64
	Epoch      int16 // of the marker
	Commit     bool
}

// EndStopped returns the record value of a transactional id that another broker has written, with
// its transaction ended and its times renewed. An ongoing transaction is aborted, and its producer
// is fenced. A prepared one ends as prepared, because its client may have had that answer. The
// Ending is nil if there is no open transaction.
func EndStopped(value []byte, now int64) ([]byte, *Ending, error) {
	v, err := decodeValue(value, nil, func(b []byte) string { return string(b) })
	if err != nil {
		return nil, nil, err
	}
	var end *Ending
	switch v.state {
	case ongoing:
		if v.epoch < math.MaxInt16 {
			v.epoch++
		}
		v.nextID = -1
		end = &Ending{v.producerID, v.epoch, false}
		v = v.completed(now)
	case prepareCommit, prepareAbort:
		end = &Ending{v.producerID, v.epoch, v.state == prepareCommit}
		v = v.completed(now)
	}
	v.updatedAt = now
	return appendValue(nil, &v, valueVersion(&v, 0)), end, nil
}

// AbortStopped returns the record value of a transactional id that another broker has written. If a
// transaction is ongoing, its outcome is now an abort, and its producer is fenced. The coordinator
// that loads the record writes the markers, as it does if a transaction was prepared.
func AbortStopped(value []byte, now int64) ([]byte, error) {
	v, err := decodeValue(value, nil, func(b []byte) string { return string(b) })
	if err != nil {
		return nil, err
	}
	if v.state == ongoing {
		t := txn{value: v}
		v = t.fenceProducer(now).value
	}
	v.updatedAt = now
	return appendValue(nil, &v, valueVersion(&v, 0)), nil
}
