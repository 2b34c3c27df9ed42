package acl

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

// naive decides by looking at every binding.
func naive(all []Binding, c Client, op Operation, r Resource, name string) (allowed, found bool) {
	denied := false
	for _, b := range all {
		applies := b.Name == name || b.Pattern == Literal && b.Name == Wildcard || b.Pattern == Prefixed && strings.HasPrefix(name, b.Name)
		if b.Resource != r || !applies {
			continue
		}
		found = true
		host := b.Host == Wildcard || b.Host == c.Host.String()
		if p, err := netip.ParsePrefix(b.Host); err == nil && p.Contains(c.Host) {
			host = true
		}
		if !host || b.Principal != c.Principal && b.Principal != Everybody {
			continue
		}
		same := b.Operation == op || b.Operation == All
		reads := op == Describe && slices.Contains([]Operation{Read, Write, Delete, Alter}, b.Operation)
		alters := op == DescribeConfigs && b.Operation == AlterConfigs
		if b.Permission == Deny {
			denied = denied || same
		} else {
			allowed = allowed || same || reads || alters
		}
	}
	return allowed && !denied, found
}

func TestIndexAgainstNaiveModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	name := func() string {
		b := make([]byte, 1+rng.IntN(5))
		for i := range b {
			b[i] = "ab\xff"[rng.IntN(3)]
		}
		if rng.IntN(8) == 0 {
			return Wildcard
		}
		return string(b)
	}
	one := func(from ...string) string { return from[rng.IntN(len(from))] }
	for range 300 {
		var all []Binding
		for range rng.IntN(60) {
			b := Binding{
				Resource: Topic + Resource(rng.IntN(2)), Name: name(), Pattern: Literal + Pattern(rng.IntN(2)), Principal: one("User:a", "User:b", Everybody),
				Host: one("*", "*", "10.0.0.1", "10.0.0.0/24", "::1"), Operation: All + Operation(rng.IntN(14)), Permission: Deny + Permission(min(rng.IntN(4), 1)),
			}
			if !slices.Contains(all, b) {
				all = append(all, b)
			}
		}
		// The index comes to be in steps, some of which are taken back.
		at, until := rng.IntN(len(all)+1), rng.IntN(len(all)+1)
		x := NewIndex(all[:at]).Change(all[at:], nil).Change(nil, all[until:]).Change(all[until:], nil)
		if until > at {
			all = all[at:until]
			x = x.Change(nil, x.list()).Change(all, nil)
		}
		if x.Len() != len(all) {
			t.Fatalf("%d bindings, want %d", x.Len(), len(all))
		}
		for range 200 {
			c := Client{one("User:a", "User:b", "User:c"), netip.MustParseAddr(one("10.0.0.1", "10.0.0.9", "10.0.1.1", "::1"))}
			op, r, n := Read+Operation(rng.IntN(13)), Topic+Resource(rng.IntN(2)), name()
			allowed, found := x.Decide(c, op, r, n)
			if a, f := naive(all, c, op, r, n); a != allowed || f != found {
				t.Fatalf("%v %v %v %q: %v, %v; want %v, %v with\n%+v", c, op, r, n, allowed, found, a, f, all)
			}
		}
	}
}

func TestBindingCheck(t *testing.T) {
	good := Binding{Topic, "t", Literal, "User:a", "*", Read, Allow}
	if why := good.Check(); why != "" {
		t.Error(why)
	}
	for want, change := range map[string]func(*Binding){
		"Invalid resourceType ANY":                                            func(b *Binding) { b.Resource = AnyResource },
		"Invalid resourceType UNKNOWN":                                        func(b *Binding) { b.Resource = 99 },
		"Invalid patternType MATCH":                                           func(b *Binding) { b.Pattern = Match },
		"Invalid operation ANY":                                               func(b *Binding) { b.Operation = AnyOperation },
		"Invalid permissionType ANY":                                          func(b *Binding) { b.Permission = AnyPermission },
		"Resource name should not be empty":                                   func(b *Binding) { b.Name = "" },
		"Could not parse principal from `a`":                                  func(b *Binding) { b.Principal = "a" },
		"Host pattern cannot be null or empty":                                func(b *Binding) { b.Host = "" },
		"Invalid CIDR notation '10.0.0.0/33': Value [33] not in range [0,32]": func(b *Binding) { b.Host = "10.0.0.0/33" },
		"Invalid CIDR notation '10.0.0/8'":                                    func(b *Binding) { b.Host = "10.0.0/8" },
		"Invalid CIDR notation '256.0.0.0/8'":                                 func(b *Binding) { b.Host = "256.0.0.0/8" },
		"Invalid CIDR notation '::1/129'":                                     func(b *Binding) { b.Host = "::1/129" },
	} {
		b := good
		change(&b)
		if why := b.Check(); !strings.HasPrefix(why, want) {
			t.Errorf("%+v: %q, want %q", b, why, want)
		}
	}
}

func TestRules(t *testing.T) {
	if _, err := NewRules("alice", ""); err == nil {
		t.Error("a super user without a type is taken")
	}
	r, err := NewRules("User:CN=a,OU=b;User:root", "false")
	if err != nil || !r.SuperUser("User:CN=a,OU=b") || r.SuperUser("User:a") {
		t.Error(r, err)
	}
}

// allow.everyone.if.no.acl.found applies only to resources without any binding, whatever their
// type.
func TestAllowEveryoneYieldsToBindings(t *testing.T) {
	rules, err := NewRules("", "true")
	if err != nil {
		t.Fatal(err)
	}
	const name = "kafka-cluster"
	bob := Client{Principal: "User:bob", Host: netip.MustParseAddr("10.0.0.1")}
	for _, kind := range []Resource{Topic, Group, Cluster} {
		if !rules.Allows(NewIndex(nil), bob, Describe, kind, name) {
			t.Errorf("%s without bindings is denied", kind)
		}
		x := NewIndex([]Binding{{
			Resource: kind, Name: name, Pattern: Literal, Principal: "User:alice", Host: Wildcard,
			Operation: All, Permission: Allow,
		}})
		if rules.Allows(x, bob, Describe, kind, name) {
			t.Errorf("%s with a binding for another user is allowed", kind)
		}
	}
}

// A dual-stack listener reports IPv4 clients with mapped addresses, and link-local clients with a
// zone. Bindings for hosts apply to these forms too.
func TestHostsInOtherForms(t *testing.T) {
	for _, c := range []struct{ denied, client string }{
		{"10.0.0.1", "::ffff:10.0.0.1"},
		{"10.0.0.0/24", "::ffff:10.0.0.1"},
		{"fe80::1", "fe80::1%eth0"},
		{"fe80::/64", "fe80::1%eth0"},
	} {
		allow := Binding{
			Resource: Topic, Name: "t", Pattern: Literal, Principal: Everybody, Host: Wildcard,
			Operation: Read, Permission: Allow,
		}
		deny := allow
		deny.Host, deny.Permission = c.denied, Deny
		x := NewIndex([]Binding{allow, deny})
		for host, want := range map[string]bool{c.client: false, "::ffff:10.0.1.1": true} {
			client := Client{Principal: "User:a", Host: netip.MustParseAddr(host)}
			if got, _ := x.Decide(client, Read, Topic, "t"); got != want {
				t.Errorf("%s is denied: Decide for %s is %v", c.denied, host, got)
			}
			if got := x.AllowsSome(client, Read, Topic); got != want {
				t.Errorf("%s is denied: AllowsSome for %s is %v", c.denied, host, got)
			}
		}
	}
}

// list returns all bindings.
func (x *Index) list() (out []Binding) {
	for _, k := range x.kinds {
		for _, r := range k.literal {
			out = append(out, r.all...)
		}
		for _, p := range k.prefixes {
			out = append(out, p.rules.all...)
		}
	}
	return out
}

// tenThousand are bindings for 2,500 topics, prefixes and users.
func tenThousand() (out []Binding) {
	for i := range 2500 {
		user := fmt.Sprintf("User:user-%d", i)
		out = append(out,
			Binding{Topic, fmt.Sprintf("team-%d.orders", i), Literal, user, "*", Read, Allow},
			Binding{Topic, fmt.Sprintf("team-%d.", i), Prefixed, user, "*", Write, Allow},
			Binding{Topic, "shared", Literal, user, fmt.Sprintf("10.0.%d.%d", i/250, i%250), Read, Allow},
			Binding{Group, fmt.Sprintf("team-%d", i), Prefixed, user, "*", All, Allow})
	}
	return out
}

func TestDecideTakesNoMemory(t *testing.T) {
	x, c := NewIndex(tenThousand()), Client{"User:user-1234", netip.MustParseAddr("10.0.4.234")}
	if n := testing.AllocsPerRun(100, func() { x.Decide(c, Write, Topic, "team-1234.orders") }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkDecide(b *testing.B) {
	x, c := NewIndex(tenThousand()), Client{"User:user-1234", netip.MustParseAddr("10.0.4.234")}
	if x.Len() != 10_000 {
		b.Fatal(x.Len())
	}
	for name, topic := range map[string]string{"own": "team-1234.orders", "shared": "shared", "none": "zzz"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				x.Decide(c, Read, Topic, topic)
			}
		})
	}
}

// BenchmarkChange adds one binding to 10,000.
func BenchmarkChange(b *testing.B) {
	x := NewIndex(tenThousand())
	for b.Loop() {
		x.Change([]Binding{{Topic, "new", Prefixed, "User:a", "*", Read, Allow}}, nil)
	}
}
