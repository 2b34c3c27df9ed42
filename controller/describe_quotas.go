package controller

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/java"
	"weir/protocol"
)

// quotaFilter holds the filters of DescribeClientQuotas, one for each type that an entity can have.
type quotaFilter struct {
	want   map[string]*QuotaName // nil matches any name and the default
	strict bool                  // the entity may not have other types
}

// The match types of a filter (org.apache.kafka.common.requests.DescribeClientQuotasRequest).
const (
	matchExact   = kmsg.QuotasMatchTypeExact
	matchDefault = kmsg.QuotasMatchTypeDefault
	matchAny     = kmsg.QuotasMatchTypeAny
)

// DescribeClientQuotas answers from the image, with sorted entities. Before it builds the response
// it calls reserve with the number of entities and quotas, and returns the error of reserve.
func (m *quotaTable) DescribeClientQuotas(
	q *kmsg.DescribeClientQuotasRequest, reserve func(n int) error,
) (*kmsg.DescribeClientQuotasResponse, error) {
	r := q.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	filter, outcome := newQuotaFilter(q)
	if outcome.failed() {
		r.ErrorCode = int16(outcome.code)
		r.ErrorMessage = outcome.messageOrNil()
		return r, nil
	}
	n := 0
	for e, values := range m.Quotas() {
		if filter.matches(e) {
			n += 1 + len(values)
		}
	}
	if err := reserve(n); err != nil {
		return nil, err
	}
	// Not null, as in Kafka.
	r.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	r.ErrorMessage = new(string)
	for e, values := range m.Quotas() {
		if !filter.matches(e) {
			continue
		}
		entry := kmsg.NewDescribeClientQuotasResponseEntry()
		for _, quotaPart := range e.Parts() {
			part := kmsg.NewDescribeClientQuotasResponseEntryEntity()
			part.Type, part.Name = quotaPart.Type, quotaPart.Name
			entry.Entity = append(entry.Entity, part)
		}
		for _, key := range quotaKeys(values) {
			value := kmsg.NewDescribeClientQuotasResponseEntryValue()
			value.Key = key
			value.Value = values[key]
			entry.Values = append(entry.Values, value)
		}
		r.Entries = append(r.Entries, entry)
	}
	return r, nil
}

// quotaKeys returns an entity's keys in Kafka's order, on which tests of clients depend: that of the
// smallest HashMap that holds them, filled from one with the default size.
func quotaKeys(values map[string]float64) []string {
	size := 2
	for size*3/4 < len(values) {
		size *= 2
	}
	keys := slices.Sorted(maps.Keys(values))
	slices.SortStableFunc(keys, func(a, b string) int {
		x, y := java.HashCode(a), java.HashCode(b)
		return cmp.Or(java.Bucket(x, size)-java.Bucket(y, size), java.Bucket(x, 16)-java.Bucket(y, 16))
	})
	return keys
}

func newQuotaFilter(q *kmsg.DescribeClientQuotasRequest) (quotaFilter, outcome) {
	f := quotaFilter{want: map[string]*QuotaName{}, strict: q.Strict}
	bad := func(code protocol.Code, why string) (quotaFilter, outcome) {
		return f, outcome{code, why}
	}
	for i := range q.Components {
		c := &q.Components[i]
		kind := clone(c.EntityType)
		if kind == "" {
			return bad(protocol.InvalidRequest, "Invalid empty entity type.")
		}
		if _, twice := f.want[kind]; twice {
			return bad(protocol.InvalidRequest,
				"Entity type "+kind+" cannot appear more than once in the filter.")
		}
		if new(QuotaEntity).partOf(kind) == nil {
			return bad(protocol.UnsupportedVersion, "Unsupported entity type "+kind)
		}
		switch {
		case c.MatchType == matchExact && c.Match == nil:
			return bad(protocol.InvalidRequest,
				"Request specified MATCH_TYPE_EXACT, but set match string to null.")
		case c.MatchType == matchExact:
			f.want[kind] = &QuotaName{Name: *c.Match}
		case c.MatchType == matchDefault && c.Match != nil:
			return bad(protocol.InvalidRequest,
				"Request specified MATCH_TYPE_DEFAULT, but also specified a match string.")
		case c.MatchType == matchDefault:
			f.want[kind] = &QuotaDefault
		case c.MatchType == matchAny && c.Match != nil:
			return bad(protocol.InvalidRequest,
				"Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.")
		case c.MatchType == matchAny:
			f.want[kind] = nil
		default:
			return bad(protocol.InvalidRequest,
				"Unknown match type "+strconv.Itoa(int(c.MatchType)))
		}
	}
	if _, ip := f.want[quotaIP]; ip && len(f.want) > 1 {
		return bad(protocol.InvalidRequest,
			"Invalid entity filter component combination. IP filter component should not be "+
				"used with user or clientId filter component.")
	}
	return f, outcome{}
}

// matches reports whether an entity matches the filters. A strict request without filters matches
// nothing.
func (f *quotaFilter) matches(e QuotaEntity) bool {
	for kind, want := range f.want {
		part := e.partOf(kind)
		if !part.IsSet() || want != nil && *part != *want {
			return false
		}
	}
	return !f.strict || len(f.want) == len(e.Parts())
}
