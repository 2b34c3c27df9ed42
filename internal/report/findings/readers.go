package findings

import (
	"slices"
	"time"
)

// A leader sees where clients read, but not their groups. It keeps what it has seen by Reader, and
// the group coordinator asks for it.

// WatchFor is how long the Fetch requests of a client matter after it has looked up an offset.
const WatchFor = 10 * time.Second

const (
	keptEvents = 8           // for each Reader
	readingAge = time.Minute // coordinators ask much sooner
)

// Reader is a client that reads a partition.
type Reader struct {
	Partition
	ClientID string `json:"clientId"`
	Host     string `json:"host"`
}

// NewReader returns the reader for a client.
func NewReader(c Client, p Partition) Reader { return Reader{p, c.ID, c.Host} }

// Lookup is a ListOffsets request for a partition.
type Lookup struct {
	At     time.Time `json:"at"`
	Latest int64     `json:"latest"` // the result, or -1 if the client did not ask for the end
	Lowest int64     `json:"lowest"` // the lowest offset that the client fetched afterwards, or -1
}

// Loss is a Fetch from offset From, when retention had deleted the records below To.
type Loss struct {
	At   time.Time `json:"at"`
	From int64     `json:"from"`
	To   int64     `json:"to"`
}

// Reading is what a leader has seen of a Reader, oldest first.
type Reading struct {
	Lookups []Lookup `json:"lookups,omitempty"`
	Losses  []Loss   `json:"losses,omitempty"`
}

// Shift converts the times to the clock of another broker.
func (x *Reading) Shift(by time.Duration) {
	for i := range x.Lookups {
		x.Lookups[i].At = x.Lookups[i].At.Add(by)
	}
	for i := range x.Losses {
		x.Losses[i].At = x.Losses[i].At.Add(by)
	}
}

type reading struct {
	Reading
	last time.Time
}

func (r *Rules) touchReading(now time.Time, who Reader) *reading {
	x, ok := r.readers.get(who)
	if !ok {
		x = &reading{}
	}
	x.last = now
	r.readers.put(who, x)
	return x
}

func appendEvent[E any](list []E, e E) []E {
	return append(slices.Delete(list, 0, max(len(list)+1-keptEvents, 0)), e)
}

// NoteLookup records a Lookup.
func (r *Rules) NoteLookup(now time.Time, who Reader, latest int64) {
	x := r.touchReading(now, who)
	x.Lookups = appendEvent(x.Lookups, Lookup{At: now, Latest: latest, Lowest: -1})
}

// NoteFetch records the offset of a Fetch. It does not allocate.
func (r *Rules) NoteFetch(now time.Time, who Reader, offset int64) {
	x, ok := r.readers.get(who)
	if !ok || offset < 0 {
		return
	}
	for i := range x.Lookups {
		if l := &x.Lookups[i]; now.Sub(l.At) <= WatchFor && (l.Lowest < 0 || offset < l.Lowest) {
			l.Lowest = offset
		}
	}
}

// NoteLoss records a Loss.
func (r *Rules) NoteLoss(now time.Time, who Reader, from, to int64) {
	x := r.touchReading(now, who)
	x.Losses = appendEvent(x.Losses, Loss{At: now, From: from, To: to})
}

// ReadingOf returns a copy of what this broker has seen of a reader.
func (r *Rules) ReadingOf(now time.Time, who Reader) Reading {
	x, ok := r.readers.get(who)
	if !ok || now.Sub(x.last) > readingAge {
		r.readers.delete(who)
		return Reading{}
	}
	return Reading{slices.Clone(x.Lookups), slices.Clone(x.Losses)}
}
