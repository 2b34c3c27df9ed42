package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/serializer"
)

// decodeBuiltIn decodes data of one of Kafka's serializers. A UUID is text already, so it gets no JSON.
func decodeBuiltIn(r *kgo.Record, p Part, f serializer.Format) (Decoded, error) {
	text, ok := f.Append(nil, p.Of(r))
	switch {
	case !ok && p.Of(r) != nil:
		return Decoded{}, fmt.Errorf("a %s does not have the format %s", p, f)
	case !ok, f == serializer.UUID:
		return Decoded{}, nil
	case text[len(text)-1] > '9': // NaN and infinities
		text = fmt.Appendf(nil, "%q", text)
	}
	return Decoded{Serializer: f, JSON: text}, nil
}

// DecodeOrGuess is like Decode, but takes four or eight bytes that are neither text nor have a schema for
// an integer.
func (c Codec) DecodeOrGuess(ctx context.Context, r *kgo.Record, p Part) (Decoded, error) {
	d, err := c.Decode(ctx, r, p)
	if f := serializer.Guess(p.Of(r)); f != "" && (err == nil && d.JSON == nil || c.IsLong(r, p, err)) {
		return decodeBuiltIn(r, p, f)
	}
	return d, err
}

// MayBeLong reports whether what looks like a schema id can be the beginning of a long. All longs from
// 16,777,216 to 2^55 look so.
func MayBeLong(r *kgo.Record, p Part) bool {
	return len(p.Of(r)) == 8 && findFrame(r, p).in == InPrefix
}

// IsLong reports whether an error of Decode means that a part is a long. While the registry does not
// respond or denies access, that is unknown.
func (c Codec) IsLong(r *kgo.Record, p Part, err error) bool {
	if err == nil || !MayBeLong(r, p) || c.Formats[p] != "" || c.file(r.Topic, p) != nil {
		return false
	}
	_, isMismatch := errors.AsType[*Mismatch](err)
	return isMismatch || errors.Is(err, ErrNoRegistry) || errors.Is(err, errUnknownID) || errors.Is(err, errNotLookedUp)
}

var errForValues = errors.New("it is registered only for values")

// isForValues reports whether all subjects of a schema are known to be value subjects. The last three
// bytes of a long often are valid data of the schema that its first five seem to name.
func (r *Registry) isForValues(ctx context.Context, id int32) bool {
	r.lock.Lock()
	known, ok := r.forValues.Get(id)
	lookup, _ := r.forValues.Running(id)
	if !ok && lookup == nil {
		lookup = r.forValues.Start(id, func() (bool, error) { return r.lookUpSubjects(context.WithoutCancel(ctx), id), nil })
	}
	r.lock.Unlock()
	if !ok {
		known, _ = lookup.Wait(ctx) // fails only if the caller has given up
	}
	return known
}

func (r *Registry) lookUpSubjects(ctx context.Context, id int32) (forValues bool) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	subjects, err := r.GetSubjects(ctx, id)
	forValues = err == nil && len(subjects) > 0 &&
		!slices.ContainsFunc(subjects, func(s string) bool { return !strings.HasSuffix(s, Value.Subject("")) })
	r.lock.Lock()
	defer r.lock.Unlock()
	r.forValues.StoreFor(grantTime, id, forValues, 1)
	return forValues
}
