package controller

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// quotaOf returns an entry for a user with pairs of key and value; the value 0 removes the key.
func quotaOf(user string, ops ...any) kmsg.AlterClientQuotasRequestEntry {
	e := kmsg.AlterClientQuotasRequestEntry{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}}}
	for i := 0; i < len(ops); i += 2 {
		v := ops[i+1].(float64)
		e.Ops = append(e.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: ops[i].(string), Value: v, Remove: v == 0})
	}
	return e
}

// The golden file of package broker/internal/request/api has Kafka's responses. This test checks the image.
func TestAlterClientQuotas(t *testing.T) {
	w := soleBroker(t)
	alter := func(entries ...kmsg.AlterClientQuotasRequestEntry) (codes []protocol.Code) {
		t.Helper()
		r := w.handle(&kmsg.AlterClientQuotasRequest{Entries: entries}).(*kmsg.AlterClientQuotasResponse)
		for _, e := range r.Entries {
			codes = append(codes, protocol.Code(e.ErrorCode))
		}
		return codes
	}
	holds := func(user string, want map[string]float64) {
		t.Helper()
		if got := w.m.Quota(QuotaEntity{User: QuotaFor(user)}); !maps.Equal(got, want) {
			t.Errorf("quotas of %s: %v, want %v", user, got, want)
		}
	}
	ok, bad := []protocol.Code{protocol.None}, []protocol.Code{protocol.InvalidRequest}
	for _, c := range []struct {
		entries []kmsg.AlterClientQuotasRequestEntry
		codes   []protocol.Code
		a       map[string]float64
	}{
		{[]kmsg.AlterClientQuotasRequestEntry{quotaOf("a", ProducerByteRate, 5.0, RequestPercentage, 0.5)}, ok, map[string]float64{ProducerByteRate: 5, RequestPercentage: 0.5}},
		{[]kmsg.AlterClientQuotasRequestEntry{quotaOf("a", ProducerByteRate, 0.0, ConsumerByteRate, 7.0, ControllerMutationRate, 0.0)}, ok, map[string]float64{ConsumerByteRate: 7, RequestPercentage: 0.5}},
		// One invalid quota makes the others of its entity fail, but not those of other entities.
		{[]kmsg.AlterClientQuotasRequestEntry{quotaOf("a", ConsumerByteRate, 8.0, ProducerByteRate, 0.5), quotaOf("b", ConsumerByteRate, 8.0)}, append(slices.Clone(bad), ok...),
			map[string]float64{ConsumerByteRate: 7, RequestPercentage: 0.5}},
		{[]kmsg.AlterClientQuotasRequestEntry{quotaOf("a", RequestPercentage, math.NaN())}, bad, map[string]float64{ConsumerByteRate: 7, RequestPercentage: 0.5}},
		{[]kmsg.AlterClientQuotasRequestEntry{quotaOf("a", RequestPercentage, math.Inf(1))}, bad, map[string]float64{ConsumerByteRate: 7, RequestPercentage: 0.5}},
		// If an entity is named twice, the first entry counts.
		{[]kmsg.AlterClientQuotasRequestEntry{quotaOf("a", RequestPercentage, 1.0), quotaOf("a", RequestPercentage, 2.0)}, bad, map[string]float64{ConsumerByteRate: 7, RequestPercentage: 1}},
		{[]kmsg.AlterClientQuotasRequestEntry{quotaOf("a", ConsumerByteRate, 0.0, RequestPercentage, 0.0)}, ok, nil},
	} {
		if codes := alter(c.entries...); !slices.Equal(codes, c.codes) {
			t.Errorf("error codes %v, want %v", codes, c.codes)
		}
		holds("a", c.a)
	}
	holds("b", map[string]float64{ConsumerByteRate: 8})
	var many []kmsg.AlterClientQuotasRequestEntry
	for i := range MaxRecordsPerUserOp + 1 {
		many = append(many, quotaOf(fmt.Sprint(i), ProducerByteRate, 1.0))
	}
	codes := alter(many...)
	if len(codes) != len(many) || slices.ContainsFunc(codes, func(c protocol.Code) bool { return c != protocol.PolicyViolation }) || w.m.NumQuotas() != 1 {
		t.Errorf("request with too many changes: %d codes, the first %v; %d entities in the image", len(codes), codes[0], w.m.NumQuotas())
	}
}

func TestQuotaRecordsOfNobody(t *testing.T) {
	for _, r := range []*ClientQuotaRecord{{Key: ProducerByteRate}, {Entity: []QuotaPart{{Type: "group"}}}, {Entity: []QuotaPart{{"user", ptr("")}}}} {
		if _, _, err := Merge(NewImage(), []Record{r}, 1, 1); err == nil {
			t.Errorf("Merge accepts %+v", r)
		}
	}
}

// The order of entities is strict: any two differ, and swapping them reverses the result.
func TestQuotaEntityOrder(t *testing.T) {
	names := []QuotaName{{}, QuotaDefault, QuotaFor("a"), QuotaFor("b")}
	var all []QuotaEntity
	for _, user := range names {
		for _, client := range names {
			all = append(all, QuotaEntity{User: user, ClientID: client})
		}
	}
	for i, a := range all {
		for j, b := range all {
			if got := compareQuotaEntity(a, b); (got < 0) != (i < j) || (got == 0) != (i == j) {
				t.Errorf("comparison of %+v and %+v: %d", a, b, got)
			}
		}
	}
}
