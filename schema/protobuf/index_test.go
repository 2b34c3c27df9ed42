package protobuf

import (
	"slices"
	"strings"
	"testing"
)

const (
	nestedTypes = `message Customer { message Card {} } message Product {} message Shop { message Shelf {} } } message Other {}`
	// declaredEntry is how the registry stores a descriptor with a map.
	declaredEntry = `syntax = "proto3"; message Event { repeated TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; string value = 2; }` + nestedTypes
	impliedEntry = `syntax = "proto3"; message Event { map<string, string> tags = 1;` + nestedTypes
	withGroup    = `package p; message Event { optional group Extra = 1 {}` + nestedTypes
)

func TestReadIndex(t *testing.T) {
	for _, c := range []struct{ text, index, want string }{
		{declaredEntry, "\x00", "Event"},
		{declaredEntry, "\x02\x00", "Event"},
		{declaredEntry, "\x04\x00\x00", errEntryType.Error()},
		{declaredEntry, "\x04\x00\x02", "Event.Customer"}, // as confluent-kafka 2.16 writes it
		{declaredEntry, "\x04\x00\x04", "Event.Product"},
		{impliedEntry, "\x00", "Event"},
		{impliedEntry, "\x02\x02", "Other"},
		{impliedEntry, "\x04\x00\x00", "Event.Customer"},
		{impliedEntry, "\x06\x00\x00\x00", "Event.Customer.Card"},
		{impliedEntry, "\x04\x00\x02", "Event.Product, ambiguous"}, // confluent-kafka's Customer, after normalization
		{impliedEntry, "\x06\x00\x04\x00", "Event.Shop.Shelf"},     // Product has no nested type
		{impliedEntry, "\x04\x00\x06", errUnknownType.Error()},
		{impliedEntry, "\x04\x00\x01", errUnknownType.Error()},
		{impliedEntry, "\x01", errNoIndex.Error()},
		{withGroup, "\x04\x00\x02", "p.Event.Product, ambiguous"},
		{withGroup, "\x04\x00\x06", "p.Event.Extra, ambiguous"},
	} {
		types, err := ListMessageTypes(c.text)
		if err != nil {
			t.Fatal(err)
		}
		got, rest, isAmbiguous, err := ReadIndex(types, []byte(c.index+"data"))
		if isAmbiguous {
			got += ", ambiguous"
		}
		if err != nil {
			got = err.Error()
		}
		if got != c.want || err == nil && string(rest) != "data" {
			t.Errorf("%q in %.60s: got %s before %q, want %s", c.index, c.text, got, rest, c.want)
		}
	}
}

func TestEachMeaning(t *testing.T) {
	for _, c := range []struct{ text, positions, want string }{
		{declaredEntry, "\x02", "Other"},
		{declaredEntry, "\x00\x00", "Event.Customer"},
		{declaredEntry, "\x00\x02", "Event.Customer Event.Product"},
		{declaredEntry, "\x00\x06", "Event.Shop"},
		{declaredEntry, "\x00\x08", ""},
		{impliedEntry, "\x00\x02", "Event.Customer Event.Product"},
		{impliedEntry, "\x00\x06", "Event.Shop"},
		{withGroup, "\x00\x00", "p.Event.Customer p.Event.Extra"},
	} {
		types, err := ListMessageTypes(c.text)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		EachMeaning(types, []byte(c.positions), func(name string) { names = append(names, name) })
		slices.Sort(names)
		if got := strings.Join(slices.Compact(names), " "); got != c.want {
			t.Errorf("%q in %.60s: got %q, want %q", c.positions, c.text, got, c.want)
		}
	}
}

// Readers find each type by the index that writers use for it, and no other type by any index.
func FuzzReadIndex(f *testing.F) {
	for _, text := range []string{declaredEntry, impliedEntry, withGroup} {
		f.Add(text, []byte("\x04\x00\x02"))
	}
	f.Fuzz(func(t *testing.T, text string, data []byte) {
		types, _ := ListMessageTypes(text)
		found, rest, _, err := ReadIndex(types, data)
		isListed := false
		EachIndex(types, func(name string, index []byte) {
			isListed = isListed || name == found
			if got, rest, _, err := ReadIndex(types, index); got != name || len(rest) > 0 {
				t.Errorf("%s has the index %x, which selects %q: %v", name, index, got, err)
			}
		})
		if err == nil && (!isListed || !strings.HasSuffix(string(data), string(rest))) {
			t.Errorf("%x selects %s before %x", data, found, rest)
		}
	})
}
