package demand

import (
	"fmt"
	"slices"
	"strings"
)

// Server is a set of kinds of servers.
type Server uint8

// The kinds of servers.
const (
	Broker Server = 1 << iota // a Kafka listener of a broker
	Proxy                     // a listener of the proxy
	Registry
	REST
	Console
)

// Features is a set of things that a port does.
type Features uint16

// The features of a port.
const (
	TLS           Features = 1 << iota // at least one of its addresses has TLS
	Certificates                       // it asks for client certificates
	Tokens                             // it validates bearer tokens
	Login                              // its own configs select passwords or tokens
	Authenticates                      // it admits no anonymous caller
	Authorizes                         // it checks ACLs
	ChecksRoles                        // it enforces authentication.roles, or they admit all users
	ActsAsCaller                       // the brokers see each caller's own principal
)

// If returns f if the condition holds, and otherwise no features.
func (f Features) If(condition bool) Features {
	if condition {
		return f
	}
	return 0
}

// Rule describes a config that demands security.
type Rule struct {
	Of  Server
	Key string
	// Demands reports whether an item of the value, which is a list, demands anything. Items are not empty.
	Demands func(item string) bool
	UsedBy  Features // the config applies only to ports with one of these; 0 for all ports
	MetBy   Features // one of these meets the demand; 0 if nothing does
	Problem string   // why the demand is not met, and what to do
}

// Unmet is the error for a config whose demand a port does not meet.
type Unmet struct {
	Key, Value string // no config in the table is a secret
	Problem    string
}

func (u *Unmet) Error() string { return u.Key + "=" + u.Value + " " + u.Problem }

// Check returns an *Unmet for the first config that demands more than a port does. get returns the
// value of a config for this port, or "". own are the caller's rules for Kafka's configs.
func Check(server Server, port Features, get func(key string) string, own ...Rule) error {
	for _, r := range slices.Concat(table, own) {
		if r.Of&server == 0 || r.UsedBy != 0 && port&r.UsedBy == 0 || port&r.MetBy != 0 {
			continue
		}
		if item := r.find(get(r.Key)); item != "" {
			return &Unmet{r.Key, item, r.Problem}
		}
	}
	return nil
}

// find returns the first item of a value that demands anything, or "".
func (r *Rule) find(value string) string {
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" && r.Demands(item) {
			return item
		}
	}
	return ""
}

// HasKey reports whether some value of a config demands security of a server.
func HasKey(server Server, key string) bool {
	return slices.ContainsFunc(table, func(r Rule) bool { return r.Of&server != 0 && r.Key == key })
}

// Is reports whether a config demands security of a server. If Check has passed, the server has
// not ignored it.
func Is(server Server, key, value string) bool {
	return slices.ContainsFunc(table, func(r Rule) bool { return r.Of&server != 0 && r.Key == key && r.find(value) != "" })
}

func anything(string) bool { return true }

// OneOf returns a test for words, in any case.
func OneOf(words ...string) func(string) bool {
	return func(item string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(word, item) })
	}
}

// Not negates a test.
func Not(test func(string) bool) func(string) bool {
	return func(item string) bool { return !test(item) }
}

// ForeignClass returns the problem of a Java class that does something.
func ForeignClass(does string) string {
	return fmt.Sprintf("may %s, but Weir cannot load Java classes: remove the class if you can do without it", does)
}

// IsCustomClass reports whether a Java class is not one of Kafka's.
func IsCustomClass(class string) bool { return !strings.HasPrefix(class, "org.apache.kafka.") }
