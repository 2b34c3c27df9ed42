package apis

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// The table has a row for each API key of Kafka, in the order of protocol.APIs.
func TestEveryKeyHasRow(t *testing.T) {
	for i, api := range protocol.APIs {
		if i >= len(All) || int16(All[i].Key) != api.Key {
			t.Fatalf("%s has no row, or not at its place: add what it means to the proxy", api.Name)
		}
		row := All[i]
		if row.Does == 0 || (row.Does == BetweenNodes) != (api.Listeners&protocol.OnBroker == 0) {
			t.Errorf("%s has the effects %b: say in Does what its requests do", api.Name, row.Does)
		}
		if row.AddressesSince > api.Max || row.GroupListSince > api.Max {
			t.Errorf("%s: the highest version is %d", api.Name, api.Max)
		}
		request := reflect.TypeOf(kmsg.RequestForKey(api.Key)).Elem()
		for _, list := range []string{row.TopicList, row.GroupList} {
			if f, ok := request.FieldByName(list); list != "" && (!ok || f.Type.Kind() != reflect.Slice) {
				t.Errorf("%s has no list %s", api.Name, list)
			}
		}
		if *Lookup(api.Key) != row {
			t.Errorf("Lookup does not find %s", api.Name)
		}
	}
	if len(All) != len(protocol.APIs) {
		t.Errorf("the table has %d rows for %d API keys", len(All), len(protocol.APIs))
	}
	for _, unknown := range []int16{-1, 4, 30000} {
		if row := *Lookup(unknown); row != (API{}) {
			t.Errorf("key %d: %+v", unknown, row)
		}
	}
}
