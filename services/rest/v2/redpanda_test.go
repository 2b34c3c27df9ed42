package v2

import (
	"strings"
	"testing"
)

func TestRedpandaRequests(t *testing.T) {
	url, broker := startAPI(t, nil)
	createTopic(t, broker, "t 1")
	const (
		read      = `GET /topics/t/partitions/0/records?timeout=60000&`
		offsets   = ` /consumers/g/instances/a/offsets type=v2 `
		committed = `GET` + offsets + `{"partitions":[{"topic":"t","partition":0}]}`
	)
	for _, x := range []struct{ request, want string }{
		{`POST /topics/t type=json.v2 {"records":[{"value":1},{"value":2},{"value":3}]}`, `200 `},
		{read + `offset=2 accept=json.v2`, `200 json.v2 [{"topic":"t","key":null,"value":3,"partition":0,"offset":2}]`},
		{read + `offset=1&max_bytes=1`, `200 binary.v2 [{"topic":"t","key":null,"value":"Mg==","partition":0,"offset":1}]`},
		{read + `offset=4`, `400 binary.v2 {"error_code":400,"message":"Bad Request: offset 4 is out of range`},
		{read, `400 `},
		{`GET /topics/t/partitions/0/records?offset=3&timeout=0`, `200 binary.v2 []`},
		{`GET /topics/t/partitions/1/records?offset=0`, `404 `},
		{`GET /topics/other/partitions/0/records?offset=0`, `404 `},

		{`POST /consumers/g type=v2 {"name":"a"}`, `200 `},
		{`POST` + offsets + `{"partitions":[{"topic":"t","partition":0,"offset":2}]}`, `204 `},
		{committed, `200 v2 {"offsets":[{"topic":"t","partition":0,"offset":2,`},
		{`POST` + offsets + `{"partitions":[],"offsets":[]}`, `422 `},
	} {
		if got := send(t, url, x.request, unique); !strings.HasPrefix(got, x.want) {
			t.Errorf("%s\ngot  %s\nwant %s", x.request, got, x.want)
		}
	}
}
