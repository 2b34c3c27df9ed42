package offline

import (
	"strings"
	"testing"
)

func TestText(t *testing.T) {
	diagnose := func(offlineReplicas, running []int32) (d Diagnosis) {
		d.Add([]int32{2, 1}, offlineReplicas, running)
		d.Add([]int32{1, 2}, offlineReplicas, running)
		return d
	}
	one, both := []int32{1}, []int32{1, 2}
	for _, test := range []struct {
		Diagnosis
		want, omits string
	}{
		{diagnose(both, nil), "brokers 1, 2 are offline.\nRestart brokers 1, 2.", "policy"},
		{diagnose(both, one), "broker 2 is offline; broker 1 has returned on a new log directory, or cannot use its old one.\nRestart broker 2.", "Wait"},
		{diagnose(one, both), "back, and start broker 1 again.", "broker 2"},
		{diagnose(nil, both), "none is known to have all records", "policy"},
		{Diagnosis{WithoutDir: both, Replaced: both}, "brokers 1, 2 have returned on new log directories.", "cannot use"},
		{Diagnosis{WithoutDir: one, Failed: one}, "records: broker 1 has a failed or full log directory.\nFree space", "policy"},
		{Diagnosis{WithoutDir: one, Continues: true}, "--set-directory-id", "lost.data.directories"},
		{Diagnosis{WithoutDir: one}, "returned, set lost.data.directories", "resume"},
		{Diagnosis{WithoutDir: both, Failed: one, Directories: []string{"a", "b"}}, "restart broker 2 with lost.data.directories=a,b ", "resume"},
	} {
		text := test.Text("host:1")
		if !strings.Contains(text, test.want) || strings.Contains(text, test.omits) || !strings.HasSuffix(text, Command("host:1")) {
			t.Errorf("%+v: want %q and the command, but not %q:\n%s", test.Diagnosis, test.want, test.omits, text)
		}
	}
}
