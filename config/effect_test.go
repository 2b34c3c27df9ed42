package config

import (
	"strings"
	"testing"
)

func TestWithoutEffect(t *testing.T) {
	for _, test := range []struct {
		name, sets, want string
	}{
		{"acted on", "num.partitions=3 listener.name.a.max.connections=5", ""},
		{"the default", "num.io.threads=8 log.cleaner.enable=TRUE sasl.enabled.mechanisms=GSSAPI log.cleaner.io.buffer.load.factor=0.90", ""},
		{"empty, and without a default", "authorizer.class.name=", ""},
		{"not yet", "metrics.num.samples=5 metrics.sample.window.ms=5", "configs that are not supported yet and have no effect: metrics.num.samples, metrics.sample.window.ms"},
		{"two-phase commit", "transaction.two.phase.commit.enable=true", "configs that are not supported yet and have no effect: transaction.two.phase.commit.enable"},
		{"not needed", "num.io.threads=9 queued.max.requests=1000", "configs that Weir does not need and ignores: num.io.threads, queued.max.requests"},
		{"both", "num.io.threads=9 metrics.num.samples=5", "configs that are not supported yet and have no effect: metrics.num.samples; configs that Weir does not need and ignores: num.io.threads"},
		{"the authorizer's, without one", "super.users=User:a allow.everyone.if.no.acl.found=true", "configs that Weir does not need and ignores: allow.everyone.if.no.acl.found, super.users"},
		{"the authorizer's", "super.users=User:a authorizer.class.name=a", ""},
		{"for one listener what is for all", "listener.name.a.num.partitions=3", "configs that are not supported yet and have no effect: listener.name.a.num.partitions"},
		{"a class that Weir has", topologiesPlugin + "=" + InMemoryTopologies, ""},
		{"a class that Weir lacks", topologiesPlugin + "=org.example.Described", "configs that Weir does not need and ignores: " + topologiesPlugin},
		{"a cluster of one", "controller.quorum.voters=1@localhost:9093", ""},
	} {
		source, err := FromSets(strings.Fields(test.sets))
		if err != nil {
			t.Fatal(err)
		}
		_, warnings, err := Resolve(source)
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}
		got := ""
		for _, w := range warnings {
			got += w.Text
		}
		if got != test.want || len(warnings) > 1 {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}

// A setting cannot both have an effect and be needless.
func TestNeedless(t *testing.T) {
	for _, scope := range scopes {
		for _, s := range Settings(scope) {
			if s.Needless != "" && s.Honoured {
				t.Errorf("%s is acted on and needless", s.Name)
			}
			for _, syn := range s.Synonyms {
				if b := Lookup(BrokerScope, syn.Name); (b.Needless != "") != (s.Needless != "") || b.Honoured != s.Honoured && scope == TopicScope {
					t.Errorf("%s and %s differ in whether they have an effect", s.Name, b.Name)
				}
			}
		}
	}
}
