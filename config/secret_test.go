package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	for _, x := range [][3]string{
		{"listener.name.a.plain.sasl.jaas.config", "x", "[hidden]"},
		{"rsm.config.storage.aws.session.token", "x", "[hidden]"},
		{"listener.name.a.ssl.keystore.type", "PEM", "PEM"},
		{"retention.ms", "5", "5"},
		{"controller.quorum.voters", "1@a:1,2@b:1", "1@a:1,2@b:1"},
		{"schema.registry.url", "u:p@a", "u:[hidden]@a"},
	} {
		if got := Redact(x[0], x[1]); got != x[2] {
			t.Errorf("%s: got %s, want %s", x[0], got, x[2])
		}
	}
}

// Whichever config gets a URL with a password, no error, warning or description repeats it.
func TestPasswordInURLIsNeverShown(t *testing.T) {
	const value = "http://ada:hunter2@registry:8081"
	for _, s := range Settings(BrokerScope) {
		static, warnings, err := Resolve(FromMap("test", map[string]string{s.Name: value}))
		shown := fmt.Sprint(warnings, err, s.Check(value))
		if err == nil && strings.HasSuffix(s.Name, ".url") {
			l := &Layers{Static: static, Cluster: map[string]string{s.Name: value}}
			shown += fmt.Sprint(l.DescribeBroker([]string{s.Name}, true, false), l.DescribeClusterDefault(nil, true, false))
			for _, v := range static.All() {
				if v.Name == s.Name && !v.Sensitive {
					shown += v.Value
				}
			}
		}
		if strings.Contains(shown, "hunter2") {
			t.Errorf("%s: %s", s.Name, shown)
		}
	}
	for _, set := range []string{"ssl.key.password:hunter2", "ssl.key.password hunter2", "=hunter2"} {
		if _, err := FromSets([]string{set}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("--set %s: %v", set, err)
		}
	}
}
