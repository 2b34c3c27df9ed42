package differential

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (e *episode) quotas() {
	types := pick(e, []string{"user", "client-id"}, []string{"client-id", "user"})
	name, other := e.prefix+pick(e, "a", "CN=b,O=c d"), pick[any](e, nil, e.prefix+"a", "", "<default>")
	second := mostly(e, types[1], "ip", types[0], "group")
	if e.oneIn(2) {
		e.send(kmsg.DescribeClientQuotas, fields{"Strict": e.oneIn(2), "Components": []fields{{"EntityType": types[0], "Match": name},
			{"EntityType": second, "MatchType": e.IntN(3), "Match": pick(e, nil, other)}}[:1+e.IntN(2)]})
		return
	}
	var ops []fields
	for range pick(e, 0, 1, 1, 1, 2) {
		ops = append(ops, fields{"Key": mostly(e, pick(e, "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"), "connection_creation_rate", "x"),
			"Value": pick(e, 1e6, 1024, 200, 1.5, 0, -1, 1e19), "Remove": e.oneIn(4)})
	}
	validateOnly := e.oneIn(8)
	entity := []fields{{"Type": types[0], "Name": name}, {"Type": second, "Name": other}}[:1+e.IntN(2)]
	// The last name of a repeated type counts. Without the prefix, the quota could throttle other episodes.
	if len(entity) == 2 && second == types[0] && other != e.prefix+"a" {
		validateOnly = true
	}
	e.change(kmsg.AlterClientQuotas, fields{"ValidateOnly": validateOnly, "Entries": []fields{{"Ops": ops, "Entity": entity}}})
}
