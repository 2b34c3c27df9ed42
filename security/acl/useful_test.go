package acl

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckUseful(t *testing.T) {
	for want, changes := range map[string][]func(*Binding){
		"<nil>": {
			func(*Binding) {},
			func(b *Binding) { b.Name, b.Principal = "*", Everybody },
			func(b *Binding) { b.Name, b.Pattern = "shop/order.proto", Prefixed },
			func(b *Binding) { b.Resource, b.Name = Group, "billing (europe)" },
			func(b *Binding) { b.Principal = "User:CN=*.example.com,O=Shop Inc" },
			func(b *Binding) { b.Host = "::1" },
			func(b *Binding) { b.Host = "10.0.0.0/8" },
		},
		"write one such as 127.0.0.1": {
			func(b *Binding) { b.Host = "any" }, func(b *Binding) { b.Host = "localhost" },
			func(b *Binding) { b.Host = "10.0.0.*" }, func(b *Binding) { b.Host = "0.0.0.0" }, func(b *Binding) { b.Host = "127.0.0.1:9092" },
		},
		"Invalid CIDR":                             {func(b *Binding) { b.Host = "10.0.0.0/33" }},
		`write "User:erin"`:                        {func(b *Binding) { b.Principal = "user:erin" }, func(b *Binding) { b.Principal = "User: erin" }},
		"as User:NAME":                             {func(b *Binding) { b.Principal = "spiffe://shop/erin" }},
		"is no list":                               {func(b *Binding) { b.Principal = "User:ann,User:erin" }, func(b *Binding) { b.Resource, b.Name = Group, "a,b" }},
		"has no name":                              {func(b *Binding) { b.Principal = "User:" }},
		"one ACL for each user":                    {func(b *Binding) { b.Principal = "User:team-*" }},
		`"sal" with the pattern type prefixed`:     {func(b *Binding) { b.Name = "sal*" }, func(b *Binding) { b.Name, b.Pattern = "sal*", Prefixed }},
		"write a whole name":                       {func(b *Binding) { b.Name = "*.salaries" }},
		"* with the pattern type literal":          {func(b *Binding) { b.Name, b.Pattern = "*", Prefixed }},
		"one ACL for each name":                    {func(b *Binding) { b.Name = "orders, salaries" }, func(b *Binding) { b.Name = "a|b" }},
		"without the spaces":                       {func(b *Binding) { b.Resource, b.Name = Group, " billing" }},
		"of type GROUP; write one of [READ DESCRI": {func(b *Binding) { b.Resource, b.Operation = Group, Write }},
	} {
		for _, change := range changes {
			b := Binding{Topic, "salaries", Literal, "User:erin", Wildcard, Read, Deny}
			change(&b)
			if got := fmt.Sprint(b.CheckUseful()); !strings.Contains(got, want) {
				t.Errorf("%+v: got %q, want %q", b, got, want)
			}
		}
	}
}
