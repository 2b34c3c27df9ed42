package v2

import (
	"strings"
	"testing"
)

// The Kafka client rejects these names without asking a broker. The errors are not retriable, and
// later requests are not affected.
func TestLongNames(t *testing.T) {
	url, _ := startAPI(t, nil)
	const (
		instance = "/consumers/g/instances/i"
		record   = ` type=json.v2 {"records":[{"value":1}]}`
		invalid  = `"error_code":40002`
	)
	for _, length := range []int{250, 1 << 15} {
		for _, step := range [][2]string{
			{"GET /topics/" + unique, invalid},
			{"POST /topics/" + unique + record, `"error_code":50002`},
			{`POST /consumers/g type=v2 {"name":"i"}`, "200 "},
			{"POST " + instance + `/subscription type=v2 {"topics":["` + unique + `"]}`, "204 "},
			{"GET " + instance + "/records", invalid},
			{"POST " + instance + `/offsets type=v2 {"offsets":[{"topic":"` + unique + `","partition":0,"offset":1}]}`, invalid},
			{"DELETE " + instance, "204 "},
			{"POST /topics/orders" + record, `"error_code":null`},
		} {
			if got := send(t, url, step[0], strings.Repeat("x", length)); !strings.Contains(got, step[1]) {
				t.Errorf("%s with %d bytes: got %s, want %s", step[0], length, got, step[1])
			}
		}
	}
}
