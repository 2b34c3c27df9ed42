package config

import (
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// Static holds the settings that a broker starts with: the defaults, and the file, the environment
// and the flags that override them. It is immutable.
//
// The getters panic if there is no such setting or if it has another type: that is a bug of the
// caller.
type Static struct {
	set []entry // sorted by key, with trimmed values; includes unknown keys
}

// Value is one setting as weir config print shows it.
type Value struct {
	Name, Value string
	Null        bool   // the setting has neither a value nor a default
	Sensitive   bool   // Value must not be shown
	Origin      string // "default", "--set", or the name of a file or variable
}

func (s *Static) find(name string) *entry {
	if s == nil {
		return nil
	}
	i := sort.Search(len(s.set), func(i int) bool { return s.set[i].key >= name })
	if i < len(s.set) && s.set[i].key == name {
		return &s.set[i]
	}
	return nil
}

// IsSet reports whether the file, the environment or a flag sets the key.
func (s *Static) IsSet(name string) bool { return s.find(name) != nil }

// Origin returns where the value of a key comes from: "default", "--set", or the name of the file
// or variable.
func (s *Static) Origin(name string) string {
	if e := s.find(name); e != nil {
		return e.origin
	}
	return "default"
}

// Other returns the value of a key that is not one of a broker's settings, such as super.users. It
// is empty if the key is not set.
func (s *Static) Other(name string) string {
	if e := s.find(name); e != nil {
		return e.value
	}
	return ""
}

// Below returns the values of all keys that begin with a prefix, by the rest of the key.
func (s *Static) Below(prefix string) map[string]string {
	found := map[string]string{}
	for _, e := range s.set {
		if rest, ok := strings.CutPrefix(e.key, prefix); ok {
			found[rest] = e.value
		}
	}
	return found
}

// Has reports whether a setting has a value, which may be its default.
func (s *Static) Has(name string) bool { return s.IsSet(name) || !known(name).Null }

// String returns the value of a setting, or "".
func (s *Static) String(name string) string {
	if e := s.find(name); e != nil {
		return e.value
	}
	return known(name).Default
}

// Int returns the value of an Int or Short, or 0.
func (s *Static) Int(name string) int { return int(s.Int64(name)) }

// Int64 returns the value of an Int, Short or Long, or 0.
func (s *Static) Int64(name string) int64 { return toInt64(name, s.String(name)) }

// Duration returns the value of a setting in milliseconds, or in seconds if its name ends in
// ".seconds". It is at most MaxDuration.
func (s *Static) Duration(name string) time.Duration { return toDuration(name, s.Int64(name)) }

// Bool returns the value of a Boolean.
func (s *Static) Bool(name string) bool { return strings.EqualFold(s.String(name), "true") }

// Float returns the value of a Double, or 0.
func (s *Static) Float(name string) float64 { return toFloat(name, s.String(name)) }

// List returns the items of a List, without duplicates. Java classes have their short names.
func (s *Static) List(name string) []string { return known(name).splitValue(s.String(name)) }

// NodeID returns node.id, which can also be set by its old name broker.id.
func (s *Static) NodeID() int32 { return int32(s.Int("node.id")) }

// WithNodeID returns a copy of s with the node id that the cluster assigned or that the data
// directory records.
func (s *Static) WithNodeID(id int32, origin string) *Static {
	out := &Static{}
	for _, key := range [...]string{"broker.id", "node.id"} {
		out.set = append(out.set, entry{
			key:     key,
			value:   strconv.Itoa(int(id)),
			origin:  origin,
			written: key,
		})
	}
	if s != nil {
		for _, e := range s.set {
			if e.key != "broker.id" && e.key != "node.id" {
				out.set = append(out.set, e)
			}
		}
	}
	sort.Slice(out.set, func(i, j int) bool { return out.set[i].key < out.set[j].key })
	return out
}

// ClusterID returns the configured cluster id, or "". Without one, the data directory's id counts,
// and a new cluster gets a random one.
func (s *Static) ClusterID() string { return strings.TrimSuffix(s.String("cluster.id"), "==") }

// LogDirs returns log.dirs, or log.dir if that is not set. The result is never empty.
func (s *Static) LogDirs() []string {
	if dirs := s.List("log.dirs"); len(dirs) > 0 {
		return dirs
	}
	return s.List("log.dir")
}

// MetadataLogDir returns metadata.log.dir, or the first of LogDirs if that is not set.
func (s *Static) MetadataLogDir() string {
	if dir := s.String("metadata.log.dir"); dir != "" {
		return dir
	}
	return s.LogDirs()[0]
}

// All returns the known settings and those unknown ones that are set, sorted by name.
func (s *Static) All() []Value {
	rows := Settings(BrokerScope)
	all := make([]Value, 0, len(rows))
	for _, row := range rows {
		v := Value{
			Name:      row.Name,
			Value:     row.Default,
			Null:      row.Null,
			Sensitive: row.Sensitive(),
			Origin:    "default",
		}
		if e := s.find(row.Name); e != nil {
			v.Value = e.value
			v.Null = false
			v.Sensitive = v.Sensitive || hasURLPassword(e.key, e.value)
			v.Origin = e.origin
		} else if row.Internal {
			continue
		}
		all = append(all, v)
	}
	if s != nil {
		for _, e := range s.set {
			if Lookup(BrokerScope, e.key) == nil {
				base := lookupBase(e.key)
				all = append(all, Value{
					Name:      e.key,
					Value:     e.value,
					Sensitive: base == nil || base.Sensitive() || hasURLPassword(e.key, e.value),
					Origin:    e.origin,
				})
			}
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Name < all[j].Name })
	return all
}

func known(name string) *Setting {
	s := Lookup(BrokerScope, name)
	if s == nil {
		panic("config: unknown broker config " + name)
	}
	return s
}

func toInt64(name, text string) int64 {
	if text == "" {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		panic("config: " + name + " is not an integer: " + text)
	}
	return n
}

// MaxDuration is a century. Some users write a huge number for never. Without this limit, such a
// duration would overflow in nanoseconds, or when it is added to a time, and mean at once.
const MaxDuration = 100 * 365 * 24 * time.Hour

func toDuration(name string, n int64) time.Duration {
	unit := time.Millisecond
	if strings.HasSuffix(name, ".seconds") {
		unit = time.Second
	}
	return time.Duration(min(n, int64(MaxDuration/unit))) * unit
}

func toFloat(name, text string) float64 {
	if text == "" {
		return 0
	}
	f, ok := parseDouble(text)
	if !ok { // metadata can have values of an earlier Weir, which accepted all that Go does
		var err error
		f, err = strconv.ParseFloat(strings.TrimSpace(text), 64)
		ok = err == nil
	}
	if !ok {
		panic("config: " + name + " is not a number: " + text)
	}
	return f
}

// lookupBase returns the setting behind a key. The key may have the prefix of a listener
// (listener.name.<listener>.) and of a SASL mechanism.
func lookupBase(key string) *Setting {
	if s := Lookup(BrokerScope, key); s != nil {
		return s
	}
	base, ok := listenerBase(key)
	if !ok {
		return nil
	}
	if s := Lookup(BrokerScope, base); s != nil {
		return s
	}
	if _, rest, ok := strings.Cut(base, "."); ok &&
		(slices.Contains(mechanismSettings[:], rest) || strings.HasPrefix(rest, ofOAuth)) {
		return Lookup(BrokerScope, rest)
	}
	return nil
}

// ofOAuth is the beginning of the settings for the mechanism OAUTHBEARER. Like mechanismSettings,
// they can have the prefix of the mechanism.
const ofOAuth = "sasl.oauthbearer."

// mechanismSettings can differ between the SASL mechanisms of a listener.
var mechanismSettings = [...]string{
	"connections.max.reauth.ms", "sasl.jaas.config", "sasl.login.callback.handler.class",
	"sasl.login.class",
	"sasl.server.callback.handler.class",
}

// listenerBase removes the prefix listener.name.<listener>. from a key.
func listenerBase(key string) (string, bool) {
	rest, ok := strings.CutPrefix(key, "listener.name.")
	if !ok {
		return "", false
	}
	_, base, ok := strings.Cut(rest, ".")
	return base, ok
}
