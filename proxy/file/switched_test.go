package file

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A switch is remembered by the addresses of the cluster that clients were moved to, so a change of
// the configuration cannot send them back.
func TestSwitched(t *testing.T) {
	directory := t.TempDir()
	if err := (Switched{"shop": {"new-1:1", "new-2:1"}}).Save(directory); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ name, keys, upstream, standby, problem string }{
		{"shop", "upstream: [old:1], standby: {upstream: ['new-2:1', 'new-3:1']}", "new-2:1,new-3:1", "old:1", ""},
		{"shop", "upstream: ['new-1:1'], standby: {upstream: [old:1]}", "new-1:1", "old:1", ""},
		{"shop", "upstream: ['new-1:1']", "new-1:1", "", ""},
		{"shop", "upstream: [old:1]", "", "", `clients of cluster "shop" were switched to new-1:1,new-2:1`},
		{"shop", "upstream: [old:1], standby: {upstream: [other:1]}", "", "", `clients of cluster "shop" were switched to`},
		{"bills", "upstream: [old:1], standby: {upstream: ['new-1:1']}", "old:1", "new-1:1", ""},
		{"''", "upstream: [old:1], standby: {upstream: ['new-1:1']}", "", "", "standby needs the name"},
		{"bills", "upstream: [old:1], standby: {upstream: ['old:1']}", "", "", "old:1 is already in upstream"},
		{"bills", "upstream: [old:1], standby: {upstream: [new]}", "", "", `standby: invalid upstream "new"`},
		{"bills", "upstream: [old:1], standby: {upstream: ['new:1'], upstream-sasl: {mechanism: PLAIN, user: u, password: p}}",
			"", "", "either both clusters need upstream-sasl or neither"},
	} {
		f, err := Read(write(t, "clusters:\n- {name: "+x.name+", listen: ':1', "+x.keys+"}\nstate: "+directory+"\n"))
		if err != nil {
			if x.problem == "" || !strings.Contains(err.Error(), x.problem) {
				t.Errorf("%+v: %v", x, err)
			}
			continue
		}
		c := f.Clusters[0]
		var standby []string
		if c.Standby != nil {
			standby = c.Standby.Upstream
		}
		if x.problem != "" || strings.Join(c.Upstream, ",") != x.upstream || strings.Join(standby, ",") != x.standby {
			t.Errorf("%+v: upstream %v, standby %v", x, c.Upstream, standby)
		}
	}
	name := write(t, "clusters:\n- {name: a, listen: ':1', upstream: [a:1], standby: {upstream: [b:1]}}\n")
	if err := Check(name); err == nil || !strings.Contains(err.Error(), "standby needs the top-level key state") {
		t.Errorf("a standby without a state directory: %v", err)
	}
	if _, err := ReadStateDirectory(name); err == nil || !strings.Contains(err.Error(), "has no key state") {
		t.Errorf("no state directory: %v", err)
	}
	// The command needs none of the other files that the configuration names.
	name = write(t, "clusters: [{tls: {cert: /none}}]\nstate: "+directory+"\n")
	if got, err := ReadStateDirectory(name); err != nil || got != directory {
		t.Errorf("the state directory is %q, %v", got, err)
	}
	again, err := ReadSwitched(directory)
	if err != nil || !slices.Equal(again["shop"], []string{"new-1:1", "new-2:1"}) {
		t.Errorf("%v, %v", again, err)
	}
	if err := os.WriteFile(filepath.Join(directory, switchedName), []byte("- x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadSwitched(directory); err == nil {
		t.Error("a damaged file is accepted")
	}
}
