package segments

import (
	"errors"
	"fmt"
	"io"

	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

const (
	// convertedAtOnce limits the messages that are converted for a response, in bytes. A larger
	// message is converted alone.
	convertedAtOnce = 256 << 10
	// maxInflated limits what one message decompresses to. No message that Kafka accepted is that
	// large.
	maxInflated = 1 << 30
)

// convertMessages converts the messages from the position of w on into batches.
func (r *reader) convertMessages(w *walk, to *record.Data) error {
	begin, end := w.position, w.position
	for {
		u, err := w.step()
		if err == io.EOF || errors.Is(err, protocol.ErrMalformed) && end > begin {
			break
		}
		if err != nil {
			return err
		}
		if u.magic == 2 || end > begin && u.position+u.size-begin > convertedAtOnce {
			break
		}
		end = u.position + u.size
	}
	messages := buffer.Get(int(end - begin))
	defer messages.Release()
	run := messages.B[:end-begin]
	if _, err := r.file.ReadAt(run, begin); err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	all, err := messageset.AppendBatches(make([]byte, 0, len(run)+len(run)/4), run, maxInflated)
	if err != nil {
		return fmt.Errorf("%s from %d on: %w", w.name, begin, err)
	}
	found, err := r.selectBatches(all)
	if err != nil || len(found) == 0 {
		return err
	}
	to.Pieces = append(to.Pieces[:0], record.Piece{Bytes: found, N: len(found)})
	to.Size = len(found)
	return nil
}

// selectBatches returns the batches in converted data that belong to the response.
func (r *reader) selectBatches(all []byte) ([]byte, error) {
	begin, end := 0, 0
	for end < len(all) {
		b, _, err := record.Next(all[end:])
		if err != nil {
			return nil, err
		}
		if b.NextOffset() <= r.wanted.From {
			end += len(b)
			begin = end
			continue
		}
		if b.BaseOffset() >= r.limit || !r.fits(end-begin, len(b)) {
			r.isComplete = true
			break
		}
		end += len(b)
		r.next = b.NextOffset()
	}
	return all[begin:end], nil
}
