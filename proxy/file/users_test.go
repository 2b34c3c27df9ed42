package file

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy/filter"
	"weir/security/securitytest"
)

// mayWrite reports whether a client of a cluster with these lines may create topics.
func mayWrite(t *testing.T, lines string, who filter.Identity) bool {
	t.Helper()
	f, err := Read(write(t, "clusters:\n- upstream: [a:1]\n  listen: :1\n  "+lines+"\n"))
	if err != nil {
		t.Fatalf("%s: %v", lines, err)
	}
	defer f.Close()
	x := &filter.Exchange{Key: int16(kmsg.CreateTopics)}
	x.Client.Identify(who)
	filter.NewChain(f.Clusters[0].Filters...).Begin(x)
	return x.Before() == nil
}

// The spellings are those of Kafka's ACLs, of keytool, and of openssl x509 with its name options.
func TestSpellingsOfUsers(t *testing.T) {
	const bob, company = "CN=bob,O=Shop", `CN=Jürgen,O=Shop\, Inc.,C=DE`
	const mail = "1.2.840.113549.1.9.1=#1607624073682e6f70,CN=bob"
	for list, user := range map[string]string{
		`[User:bob]`: "bob", `[User:b*]`: "bob", `[User:group:x]`: "group:x", `['User:ann']`: "User:ann",
		`[CN=bob,O=Shop]`: bob, `[CN=bob, O=Shop]`: bob, `[User:CN=bob,O=Shop]`: bob, `[O = Shop, CN = bob]`: bob,
		`[ann, CN=ann,O=Shop, CN=bob,O=Shop]`: bob, `[CN=ann, CN=bob]`: "CN=bob", `['CN=bob', 'O=Shop']`: "O=Shop",
		`['CN=bob, O=Shop']`: bob, `['cn=bob,o=Shop']`: bob, `['subject=O = Shop, CN = bob']`: bob,
		`[/O=Shop/CN=bob]`: bob, `['CN=b*, O=Shop']`: bob, `['CN=bob, *']`: bob,
		`['CN=Jürgen,O=Shop\, Inc.,C=DE']`:                    company,
		`['CN=Jürgen, O="Shop, Inc.", C=DE']`:                 company,
		`['C = DE, O = "Shop, Inc.", CN = J\C3\BCrgen']`:      company,
		`['/C=DE/O=Shop, Inc./CN=J\xC3\xBCrgen']`:             company,
		`['EMAILADDRESS=b@sh.op, CN=bob']`:                    mail,
		`['/CN=bob/emailAddress=*@sh.op']`:                    mail,
		`['1.2.840.113549.1.9.1=#1607624073682E6F70,CN=bob']`: mail,
		`['O = Shop, CN = bob + UID = 7']`:                    "CN=bob+UID=7,O=Shop",
	} {
		for _, lines := range []string{
			"filters: [{read-only: {users: %s}}]",
			"filters: [{access: {rules: [{allow: true, except-users: %s}, {}]}}]",
			"groups: [{name: g, users: %s}]\n  filters: [{read-only: {users: [Group:g]}}]",
			"filters: [{read-only: {except-users: %s}}] # grants",
			"filters: [{access: {rules: [{users: %s, allow: true}, {}]}}] # grants",
			"groups: [{name: g, users: %s}]\n  filters: [{read-only: {except-users: [Group:g]}}] # grants",
		} {
			grants := strings.HasSuffix(lines, "grants")
			for name, matches := range map[string]bool{user: true, "CN=carl,O=Shop": false} {
				if text := fmt.Sprintf(lines, list); mayWrite(t, text, filter.Identity{User: name}) != (grants == matches) {
					t.Errorf("%s: %s matches: %v", text, name, !matches)
				}
			}
		}
	}
}

// If a list can be read in two ways, a restriction applies to both, and a grant to one.
func TestAmbiguousLists(t *testing.T) {
	const staff = "groups: [{name: g, member-of: [cn=staff, ou=groups]}]\n  "
	member := filter.Identity{User: "ann", Groups: []string{"cn=staff,ou=groups"}}
	const users = "CN=bob,CN=Users,DC=corp"
	for _, c := range []struct {
		lines  string
		who    filter.Identity
		writes bool
	}{
		{"filters: [{read-only: {users: [CN=app, UID=7]}}]", filter.Identity{User: "CN=app"}, false},
		{"filters: [{read-only: {users: [CN=ann, " + users + "]}}]", filter.Identity{User: users}, false},
		{"filters: [{read-only: {users: [User:" + users + "]}}]", filter.Identity{User: users}, false},
		{"filters: [{read-only: {users: [DC=corp, DC=eu, CN=bob]}}]", filter.Identity{User: "CN=bob,DC=eu,DC=corp"}, false},
		{"filters: [{read-only: {users: [" + users + "]}}]", filter.Identity{User: "CN=ann,CN=Users,DC=corp"}, true},
		{
			"groups: [{name: g, member-of: [" + users + "]}]\n  filters: [{read-only: {users: [group:g]}}]",
			filter.Identity{User: "ann", Groups: []string{users}}, false,
		},
		{"filters: [{read-only: {users: [user:bob]}}]", filter.Identity{User: "bob"}, false},
		{"filters: [{read-only: {except-users: ['user:*']}}]", filter.Identity{User: "user:42"}, true},
		{"filters: [{read-only: {except-users: ['user:*']}}]", filter.Identity{User: "service:42"}, false},
		{
			"groups: [{name: g, users: [bob]}]\n  filters: [{read-only: {users: [group:g]}}]",
			filter.Identity{User: "ann", HasUnknownGroups: true}, true,
		},
		{"filters: [{read-only: {except-users: [CN=*,O=Shop]}}]", filter.Identity{User: "CN=bob,O=Other"}, false},
		{"filters: [{read-only: {except-users: ['OU=a,OU=b']}}]", filter.Identity{User: "OU=b,OU=a"}, false},
		{"filters: [{access: {rules: [{allow: true, users: []}, {}]}}]", member, false},
		{"filters: [{access: {rules: [{allow: true, users: []}, {}]}}]", filter.Identity{}, false},
		{"filters: [{access: {rules: [{allow: true}, {}]}}]", member, true},
		{"filters: [{access: {rules: [{users: []}]}}]", member, false},
		{"filters: [{read-only: {users: []}}]", member, false},
		{staff + "filters: [{read-only: {users: [group:g]}}]", member, false},
		{staff + "filters: [{read-only: {except-users: [group:g]}}]", member, true},
	} {
		if mayWrite(t, c.lines, c.who) != c.writes {
			t.Errorf("%s: %+v writes: %v", c.lines, c.who, !c.writes)
		}
	}
}

func TestRulesThatCannotMatch(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "server")
	tls := fmt.Sprintf("tls: {cert: %s, key: %s, ca: %s}\n  ", cert, key, ca.File)
	const single = "mode: single\n  "
	const sasl = "sasl: {mechanisms: [PLAIN], users: [{name: bob, password: b}, {name: svc-a, password: b}]}\n  groups: [{name: support, " +
		"users: [bob, gone]}, {name: typo, users: [bbo]}, {name: empty}, {name: far, member-of: [x]}]\n  "
	const far = "groups: [{name: far, member-of: [x]}]\n  "
	readOnly := func(keys string) string { return "filters: [{read-only: {" + keys + "}}]" }
	access := func(rules string) string { return "filters: [{access: {rules: [" + rules + "]}}]" }
	for lines, want := range map[string]string{
		sasl + readOnly("users: [bob, BOB, User:bob, b*, Group:support, group:empty]"): "",
		sasl + readOnly("users: []"):                         "",
		sasl + readOnly("except-users: [group:empty]"):       "",
		sasl + readOnly("users: [bob, bbo]"):                 `users: "bbo" matches no user: sasl has no such user`,
		sasl + readOnly("except-users: [BOB]"):               `except-users: "BOB" matches no user`,
		sasl + readOnly("users: [support]"):                  fatal + "for the group, write group:support",
		sasl + readOnly("users: [Group:none]"):               fatal + `group "none" does not exist`,
		sasl + readOnly("users: ['.*']"):                     fatal + "not a regular expression",
		sasl + readOnly("users: ['ann|bob']"):                fatal + "neither a list nor a regular expression",
		sasl + readOnly("users: ['ann, bob']"):               fatal + "neither a list nor a regular expression",
		sasl + readOnly("users: ['svc-.*']"):                 fatal + "neither a list nor a regular expression",
		sasl + readOnly("users: ['auth0|gone']"):             "sasl has no such user",
		sasl + readOnly("users: [Bob Smith]"):                "sasl has no such user",
		sasl + readOnly("users: ['bo.*']"):                   "sasl has no such user",
		sasl + readOnly("except-users: ['.*']"):              "not a regular expression",
		sasl + readOnly("except-users: ['*']"):               "contains all users of this rule",
		readOnly("users: ['.*']"):                            fatal + "not a regular expression",
		sasl + readOnly("users: [group:typo]"):               `no user of group "typo"`,
		sasl + readOnly("users: [group:empty]"):              "its groups have no members",
		sasl + readOnly("users: [group:far]"):                "no authentication lists groups",
		sasl + readOnly("users: [bob], except-users: [bob]"): "contains all users of this rule",
		readOnly("users: [anybody]"):                         "",
		tls + readOnly("users: [bob]"):                       "",
		tls + single + readOnly("users: [CN=bob,O=Shop]"):    "",
		tls + single + readOnly("users: [bob]"):              "identified by their certificate subjects",
		tls + single + far + readOnly("users: [group:far]"):  "matches every user that the key sasl does not list",
		single + readOnly("users: [bob]"):                    "",
		single + readOnly("except-users: [bob]"):             "all clients are unauthenticated",
		access("{allow: true, users: []}"):                   "this rule allows nobody",
		access("{topics: ['a.*', 'b[0-9]?']}, {}"):           "",
		access("{topics: ['Topic:a']}"):                      fatal + `"Topic:a" matches no topic`,
		access("{keys: [SaslHandshake]}"):                    "rule 1 cannot match",
		access("{keys: [Heartbeat], topics: [a]}"):           "rule 1 cannot match",
		access("{allow: true}, {topics: [a]}"):               "rule 2 cannot match",
		access("{keys: [Fetch]}, {keys: [Fetch, Produce]}"):  "",
	} {
		checkWarning(t, lines, want)
	}
}
