package ports

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

func cluster(name string, listen, base int) Cluster {
	return Cluster{Name: name, Listen: fmt.Sprint(":", listen), Bootstrap: Address{Port: listen}, Base: base}
}

// open returns a book in which the clusters have the ports that a start gives them, and says which
// clusters are served.
func open(clusters []Cluster, reserved []Address, given []BrokerPort, brokers map[string][]int32) (*Book, string) {
	b := NewBook(clusters, reserved, given)
	for name, ids := range brokers {
		b.SetBrokers(name, ids)
	}
	var said []string
	for _, c := range clusters {
		taken := b.Check(c.Name)
		earlier, waits := b.WaitsFor(c.Name)
		switch {
		case taken != nil:
			said = append(said, fmt.Sprintf("%s refused for %s %d", c.Name, taken.Other.Cluster, taken.Port))
		case waits:
			said = append(said, c.Name+" waits for "+earlier)
		default:
			b.GiveListed(c.Name)
			said = append(said, c.Name)
		}
	}
	return b, strings.Join(said, ", ")
}

func TestStart(t *testing.T) {
	three := []int32{1, 2, 3}
	europe, america := cluster("europe", 19092, 19093), cluster("america", 19093, 19094)
	for name, test := range map[string]struct {
		clusters []Cluster
		given    []BrokerPort
		brokers  map[string][]int32
		want     string
	}{
		"brokers collide": {
			[]Cluster{europe, america}, nil, map[string][]int32{"europe": {2}, "america": {1}},
			"europe, america refused for europe 19095",
		},
		"brokers do not collide": {
			[]Cluster{europe, america}, nil, map[string][]int32{"europe": {1}, "america": {1}}, "europe, america",
		},
		"three clusters of three brokers": {
			[]Cluster{europe, america, cluster("africa", 19094, 19095)}, nil,
			map[string][]int32{"europe": three, "america": three, "africa": three},
			"europe, america refused for europe 19095, africa refused for europe 19096",
		},
		"the earlier cluster is down": {
			[]Cluster{europe, america}, nil, map[string][]int32{"america": {1}}, "europe, america waits for europe",
		},
		"the later cluster is down": {
			[]Cluster{europe, america}, nil, map[string][]int32{"europe": {2}}, "europe, america",
		},
		"a distant cluster is down": {
			[]Cluster{europe, cluster("america", 19192, 19193)}, nil, map[string][]int32{"america": {1}}, "europe, america",
		},
		"distant clusters with high ids": {
			[]Cluster{europe, cluster("america", 20092, 20093)}, nil, map[string][]int32{"europe": {1001}, "america": {1}},
			"europe, america refused for europe 20094",
		},
		"other hosts": {
			[]Cluster{
				{Name: "europe", Bootstrap: Address{"10.0.0.1", 19092}, Base: 19093},
				{Name: "america", Bootstrap: Address{"10.0.0.2", 19092}, Base: 19093},
			}, nil, map[string][]int32{"america": {1}}, "europe, america",
		},
		"the later cluster had the port": {
			[]Cluster{europe, america}, []BrokerPort{{"america", ":19093", 1, 19095}, {"europe", ":19092", 1, 19094}},
			map[string][]int32{"europe": {1, 2}, "america": {1}}, "europe, america",
		},
		"the ports of a cluster that is down are known": {
			[]Cluster{europe, america}, []BrokerPort{{"europe", ":19092", 1, 19094}}, map[string][]int32{"america": {1}},
			"europe, america",
		},
		"a cluster had the ports at another address": {
			[]Cluster{europe, america}, []BrokerPort{{"america", ":19193", 1, 19095}},
			map[string][]int32{"europe": {2}, "america": {1}}, "europe, america refused for europe 19095",
		},
		"a new cluster listens at the port of a broker": {
			[]Cluster{cluster("new", 19094, -1), europe}, []BrokerPort{{"europe", ":19092", 1, 19094}}, nil,
			"new refused for europe 19094, europe",
		},
	} {
		if _, got := open(test.clusters, nil, test.given, test.brokers); got != test.want {
			t.Errorf("%s: %s\nwant %s", name, got, test.want)
		}
	}
}

// A bootstrap port is in the configuration of clients, so no broker gets it.
func TestDetour(t *testing.T) {
	clusters := []Cluster{cluster("europe", 19092, 19093), cluster("america", 19095, -1)}
	b, _ := open(clusters, []Address{{Port: 19094}}, nil, map[string][]int32{"europe": {0, 1, 2}})
	want := []BrokerPort{{"europe", ":19092", 0, 19093}, {"europe", ":19092", 1, 24094}, {"europe", ":19092", 2, 24095}}
	if got := b.GivenPorts(); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestFreeBase(t *testing.T) {
	clusters := []Cluster{
		cluster("europe", 19092, 19093), cluster("america", 19093, 19094), cluster("africa", 19094, 19095),
		cluster("asia", 19350, -1),
	}
	three := []int32{1, 2, 3}
	b, _ := open(clusters, nil, nil, map[string][]int32{"europe": three, "america": three, "africa": three})
	isFree := func(port int) bool { return port != 19203 }
	// Port 19203 is in use, and asia listens at 19350.
	if got := b.FreeBase("america", isFree); got != 19400 {
		t.Error(got)
	}
	if got := b.FreeBase("africa", isFree); got != 19500 {
		t.Error(got)
	}
	if got := b.FreeBase("africa", func(int) bool { return false }); got != 0 {
		t.Error(got)
	}
}

// While the file stays the same, a port never goes from one cluster to another. With the ports of
// earlier runs this is so even if brokers join or are down. Without them, the brokers must stay the
// same, and clusters may be down.
func TestPortsStay(t *testing.T) {
	for seed := range testseed.Range(t, 3000) {
		r := rand.New(rand.NewPCG(seed, 1))
		remembers := r.IntN(2) == 0
		var clusters []Cluster
		members := map[string][]int32{}
		for i, at := range r.Perm(8)[:2+r.IntN(3)] {
			listen := 19092 + at*(1+r.IntN(2)*4)
			if slices.ContainsFunc(clusters, func(c Cluster) bool { return c.Bootstrap.Port == listen }) {
				continue
			}
			c := cluster(fmt.Sprint("c", i), listen, listen+1)
			clusters = append(clusters, c)
			for _, id := range r.Perm(8)[:1+r.IntN(3)] {
				members[c.Name] = append(members[c.Name], int32(id))
			}
		}
		owner := map[int]string{}
		var given []BrokerPort
		for range 10 { // runs of the proxy
			up := map[string][]int32{}
			for _, c := range clusters {
				if remembers && r.IntN(3) == 0 {
					members[c.Name] = append(members[c.Name], int32(r.IntN(12)))
				}
				if r.IntN(4) > 0 {
					up[c.Name] = members[c.Name]
				}
			}
			b, said := open(clusters, nil, given, up)
			served := map[string]bool{}
			for _, c := range strings.Split(said, ", ") {
				served[c] = true
			}
			for _, i := range r.Perm(len(clusters)) { // the other clusters start
				name := clusters[i].Name
				b.SetBrokers(name, members[name])
				if served[name] {
					b.GiveListed(name)
				}
			}
			for _, c := range clusters { // those that have waited
				if strings.Contains(said, c.Name+" waits") && b.Check(c.Name) == nil {
					b.GiveListed(c.Name)
				}
			}
			for _, g := range b.GivenPorts() {
				if had := owner[g.Port]; had != "" && had != g.Cluster {
					t.Fatalf("seed %d: port %d goes from %s to %s", seed, g.Port, had, g.Cluster)
				}
				owner[g.Port] = g.Cluster
			}
			if remembers {
				given = b.GivenPorts()
			}
		}
	}
}
