package redrive

import (
	"strings"
	"testing"
)

func TestMistakenValue(t *testing.T) {
	b := start(t)
	b.fill(600, "orders") // more than a transaction
	b.write(from("orders", 0, `{"refunded":true,"total":"n/a","placed":"2020-03-01T09:00:00Z"}`),
		from("orders", 0, `{"refunded":false,"total":5}`), from("orders", 0, `{"refunded":false,"total":1000}`))
	for _, text := range []string{"refunded != yes", "total != 1,000", "placed > 1 month", "@key < 600 or refunded = 1"} {
		for _, o := range []Options{{}, {DryRun: true}, {Again: true, AllowMissingPaths: true}} {
			o.Where = b.where(text)
			b.run(o, "map[] failed=0 "+ErrMistakenValue.Error(), "cannot be compared")
		}
	}
	if b.has("orders"); len(b.groups()) > 0 {
		t.Errorf("the groups are %v", b.groups())
	}
	b.run(Options{Where: b.where("placed > 1w")}, "map[] failed=0 <nil>")
	b.run(Options{Where: b.where("refunded != True")}, "map[orders:2] failed=0 <nil>")
	// The only record that is left has another type.
	b.run(Options{Where: b.where("total > 1")}, "map[] failed=0 <nil>", "1 record that could not be compared")
}

// The earlier release has sent both records, but now the filter excludes the first.
func TestChangedComparisonExcludesSentRecord(t *testing.T) {
	b := start(t)
	b.write(from("orders", 0, `{"refunded":true}`), from("orders", 0, `{"refunded":false}`))
	b.storeLegacy("", "refunded != True", pendingFrom(2))
	b.write(from("orders", 0, `{"refunded":false,"new":1}`))
	b.run(Options{Where: b.where("refunded != True")}, "map[orders:1] failed=0 <nil>", "cannot be converted", "offset 0")
	b.run(Options{}, "map[] failed=0 "+ErrUncertain.Error())
	b.hasOnce("orders", 1)
}

// The earlier release has sent nothing, but now the filter selects the last record.
func TestChangedComparisonSelectsUnsentRecord(t *testing.T) {
	for _, to := range []string{"", "orders"} {
		t.Run("to "+to, func(t *testing.T) {
			b := start(t)
			b.fill(600, "orders")
			b.write(from("orders", 0, `{"paid":true}`))
			const filter = "@key < 600 or paid = True"
			b.storeLegacy(to, filter, pending{{To: 600}}.with(pendingFrom(601)))
			group := groupOf(&Options{Source: "dead", To: to, Where: b.where(filter)})
			for range 2 {
				r := b.run(Options{Where: b.where(filter)}, "map[] failed=0 "+ErrUncertain.Error(), "offset 600", group)
				if notes := strings.Join(r.Notes, " "); strings.Contains(notes, "now converted") {
					t.Error(notes)
				}
			}
			b.has("orders")
			b.must(b.admin.DeleteGroup(t.Context(), group))
			b.run(Options{Where: b.where(filter)}, "map[orders:601] failed=0 <nil>")
		})
	}
}
