package controller

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The orders are those of Kafka 4.4.
func TestOrderOfQuotaValues(t *testing.T) {
	const c, p, r, m = "consumer_byte_rate", "producer_byte_rate", "request_percentage", "controller_mutation_rate"
	for _, want := range [][]string{
		{c, p}, {c, r}, {r, p}, {c, m}, {m, p}, {m, r}, {c, r, p}, {c, m, p}, {c, m, r}, {m, r, p}, {p, c, m, r},
	} {
		var ops []any
		for _, key := range want {
			ops = append(ops, key, 1.0)
		}
		w := soleBroker(t)
		w.handle(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{quotaOf("u", ops...)}})
		resp, err := w.m.DescribeClientQuotas(&kmsg.DescribeClientQuotasRequest{}, func(int) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, v := range resp.Entries[0].Values {
			got = append(got, v.Key)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
