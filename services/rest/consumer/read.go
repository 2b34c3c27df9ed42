package consumer

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
)

// Limits end a read.
type Limits struct {
	Wait     time.Duration // the longest time
	MinBytes int64         // return as soon as there are more bytes than this; negative: never
	MaxBytes int64         // keys and values have fewer bytes, unless the first record has more
}

// Read calls a function with the next records. If the function returns an error for the first
// record, Read returns the error, and the next Read begins with the same record. An error for a
// later record ends the read before that record.
func (i *Instance) Read(ctx context.Context, l Limits, visit func(*kgo.Record) error) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	waiting, cancel := context.WithTimeout(ctx, l.Wait)
	defer cancel()
	defer context.AfterFunc(i.ended, cancel)()
	if err := i.open(ctx); err != nil {
		return err
	}
	s := i.session
	s.resume()
	s.resumeRecreated(ctx)
	s.commitOften()
	var taken []*kgo.Record
	size, memory := int64(0), httpmemory.FromContext(ctx).Unpacked()
	for {
		r := s.nextUnread()
		if r == nil {
			// Nothing more is fetched, or the records of other partitions could hide this error forever.
			stopped := s.checkStopped()
			if stopped != nil && len(taken) == 0 {
				return stopped
			}
			hasEnough := l.MinBytes >= 0 && size > l.MinBytes || len(taken) > 0 && memory.IsShort()
			if stopped != nil || waiting.Err() != nil || hasEnough {
				break
			}
			if err := s.poll(waiting); err != nil && len(taken) == 0 {
				return err
			}
			continue
		}
		bytes := int64(len(r.Key) + len(r.Value))
		if len(taken) > 0 && size+bytes >= l.MaxBytes {
			s.returnUnread(r)
			break
		}
		if err := visit(r); err != nil {
			s.returnUnread(r)
			if len(taken) == 0 {
				return err
			}
			break
		}
		taken = append(taken, r)
		size += bytes
	}
	if ctx.Err() != nil { // the client has disconnected
		s.returnUnread(taken...)
		return ctx.Err()
	}
	s.advance(taken)
	return nil
}

// nextUnread removes the next record from those that the client has not read. It returns nil if
// there is none.
func (s *session) nextUnread() *kgo.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unread) == 0 {
		return nil
	}
	r := s.unread[0]
	s.unread[0] = nil
	s.unread = s.unread[1:]
	return r
}

// returnUnread puts records back, unless another member of the group has got their partition.
func (s *session) returnUnread(records ...*kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var back []*kgo.Record
	for _, r := range records {
		if _, assigned := s.next[partitionOf(r)]; assigned {
			back = append(back, r)
		}
	}
	s.unread = append(back, s.unread...)
}

// advance moves the positions behind the records that the client gets.
func (s *session) advance(records []*kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		if _, assigned := s.next[partitionOf(r)]; assigned {
			s.next[partitionOf(r)] = r.Offset + 1
			s.dirty = true
		}
	}
}
