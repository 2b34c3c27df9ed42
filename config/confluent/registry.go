package confluent

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/config/demand"
)

// The topic and the group of a registry whose settings have no others.
const (
	DefaultTopic = "_schemas"
	DefaultGroup = "schema-registry"
)

// Registry is what the settings of a schema registry say.
type Registry struct {
	Listeners []Listener // empty if the settings have none
	// HostName and Port are where other registries reach this one. They are "" and 0 if the
	// settings do not say it.
	HostName string
	Port     int
	Scheme   string // of the listener that other registries use

	Topic, Group     string
	KeyTopic         string // of the encryption keys; "" for the default
	Replicas         int    // of the topic, if the registry creates it
	Level            string // of compatibility, until somebody sets another; "" for the usual one
	Follows          bool   // the registry never becomes the leader
	FixedModes       bool
	ForwardedHeaders []string
	// Web pages of these origins may use the registry with these methods. No methods stand for the
	// usual ones.
	Origins, Methods []string
	Hosts            []string // further names of this registry, for browsers
	HasEncoderSecret bool     // Confluent's registry would encrypt sensitive metadata

	Client   Settings      // of the Kafka client, by Kafka's names
	Patience time.Duration // how long to wait for the brokers at the start
	TLS      Settings      // of the listeners, by Kafka's names
	Login    Login
	OAuth    Settings // see ReadOAuth
	// Authorizer is the Java class that decides what users may do, or "". The other settings are
	// those that Kafka's authorizer has.
	Authorizer, SuperUsers, AllowEveryone string
	// PrincipalRules map the names of certificates to those of users.
	PrincipalRules string

	// Ignored are settings that Weir does not support, and Needless those that it can do without.
	Ignored, Needless []string
}

// Login says how clients log in.
type Login struct {
	Method    string // "", NONE, BASIC or BEARER
	Realm     string
	Roles     []string // a user needs one of them; empty stands for all users
	OpenPaths []string // paths that need no login
}

// IsOpen reports whether a path needs no login. An entry that ends in /* stands for all paths below
// it.
func (l Login) IsOpen(path string) bool {
	return slices.ContainsFunc(l.OpenPaths, func(open string) bool {
		above, all := strings.CutSuffix(open, "/*")
		return path == open || all && (path == above || strings.HasPrefix(path, above+"/"))
	})
}

// ReadRegistry reads the settings of a schema registry.
func ReadRegistry(s Settings) (*Registry, error) {
	r := &Registry{
		HostName:         s["host.name"],
		Topic:            s.text(DefaultTopic, "kafkastore.topic"),
		KeyTopic:         s["dek.registry.topic"],
		Group:            s.text(DefaultGroup, "schema.registry.group.id"),
		Level:            s.text("", "avro.compatibility.level", "schema.compatibility.level"),
		ForwardedHeaders: s.List("inter.instance.headers.whitelist"),
		TLS:              ReadTLS(s),
		OAuth:            ReadOAuth(s),
		Authorizer:       s["confluent.schema.registry.authorizer.class"],
		SuperUsers:       readSuperUsers(s),
		AllowEveryone:    s["allow.everyone.if.no.acl.found"],
		Origins:          s.List("access.control.allow.origin"),
		Hosts:            s.List("http.hosts"),
		HasEncoderSecret: s["metadata.encoder.secret"] != "",
		Methods:          s.List("access.control.allow.methods"),
	}
	_, r.PrincipalRules = ReadPrincipalRules(s, demand.Registry)
	known := maps.Clone(s)
	maps.DeleteFunc(known, func(name, _ string) bool { return s.IsSecurity(demand.Registry, name) })
	r.Ignored, r.Needless = registryEffects.ignored(known)
	for _, read := range []func(Settings) error{
		r.readListeners, r.readNumbers, r.readFlags, r.readClient, r.readLogin,
	} {
		if err := read(s); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (r *Registry) readListeners(s Settings) (err error) {
	items := s.List("listeners")
	if len(items) == 0 && s["port"] != "" {
		items = []string{"http://0.0.0.0:" + s["port"]}
	}
	r.Scheme = strings.ToLower(s.text("http", "schema.registry.inter.instance.protocol",
		"inter.instance.protocol"))
	if r.Scheme != "http" && r.Scheme != "https" {
		return fmt.Errorf("inter.instance.protocol=%s: must be http or https", r.Scheme)
	}
	r.Listeners, err = ParseListeners("listeners", items)
	return err
}

func (r *Registry) readNumbers(s Settings) (err error) {
	if r.Port, err = s.number("host.port", 0, 1<<16-1); err != nil {
		return err
	}
	if r.Replicas, err = s.number("kafkastore.topic.replication.factor", 0, 1<<15-1); err != nil {
		return err
	}
	r.Patience, err = s.millis("kafkastore.init.timeout.ms", time.Minute)
	return err
}

func (r *Registry) readFlags(s Settings) error {
	leads, err := s.flag(true, "master.eligibility", "leader.eligibility")
	if err != nil {
		return err
	}
	changes, err := s.flag(true, "mode.mutability")
	r.Follows = !leads
	r.FixedModes = !changes
	return err
}

// readClient reads the settings of the Kafka client. Like Confluent's registry, it leaves out
// brokers of another protocol than kafkastore.security.protocol.
func (r *Registry) readClient(s Settings) error {
	r.Client = s.cutPrefix("kafkastore.")
	protocol := s.text("PLAINTEXT", "kafkastore.security.protocol")
	all := s.List("kafkastore.bootstrap.servers")
	if len(all) == 0 && s["kafkastore.connection.url"] != "" {
		return fmt.Errorf("kafkastore.connection.url is the address of ZooKeeper, which Weir does " +
			"not use: set kafkastore.bootstrap.servers to the address of a broker")
	}
	var usable []string
	for _, server := range all {
		if scheme, address, found := strings.Cut(server, "://"); !found {
			usable = append(usable, server)
		} else if strings.EqualFold(scheme, protocol) {
			usable = append(usable, address)
		}
	}
	if len(usable) == 0 && len(all) > 0 {
		return fmt.Errorf("kafkastore.bootstrap.servers=%s has no broker with the protocol %s: set "+
			"kafkastore.security.protocol to the protocol of the brokers",
			s["kafkastore.bootstrap.servers"], protocol)
	}
	r.Client["bootstrap.servers"] = strings.Join(usable, ",")
	return nil
}

func (r *Registry) readLogin(s Settings) (err error) {
	r.Login, err = ReadLogin(s)
	return err
}

// ReadLogin reads the configs that begin with authentication.
func ReadLogin(s Settings) (Login, error) {
	l := Login{
		Method:    strings.ToUpper(s["authentication.method"]),
		Realm:     s["authentication.realm"],
		Roles:     s.List("authentication.roles"),
		OpenPaths: s.List("authentication.skip.paths"),
	}
	if slices.Contains(l.Roles, "*") || slices.Contains(l.Roles, "**") {
		l.Roles = nil
	}
	if !slices.Contains([]string{"", "NONE", "BASIC"}, l.Method) && (l.Method != "BEARER" || ReadOAuth(s) == nil) {
		return l, fmt.Errorf("authentication.method=%s is not supported: use BASIC or NONE, or BEARER with %s",
			l.Method, keysURL)
	}
	return l, nil
}

// readSuperUsers returns the super users as a list of principals. Confluent's setting has only
// their names.
func readSuperUsers(s Settings) string {
	all := s["super.users"]
	for name := range strings.SplitSeq(s["confluent.topic.acl.super.users"], ";") {
		if name = strings.TrimSpace(name); name != "" {
			all += ";User:" + strings.TrimPrefix(name, "User:")
		}
	}
	return all
}

// ReadTLS returns the TLS settings of the listeners by Kafka's names. Settings with the prefix
// listener.name.https. take precedence.
func ReadTLS(s Settings) Settings {
	found := Settings{}
	for _, set := range []Settings{s.cutPrefix(""), s.cutPrefix("listener.name.https.")} {
		for name, value := range set {
			if strings.HasPrefix(name, "ssl.") {
				found[name] = value
			}
		}
	}
	// Confluent's older setting ssl.client.auth is true or false.
	switch strings.ToLower(found["ssl.client.auth"]) {
	case "true":
		found["ssl.client.auth"] = "required"
	case "false":
		found["ssl.client.auth"] = "none"
	}
	if asks := found["ssl.client.authentication"]; asks != "" {
		found["ssl.client.auth"] = strings.ToLower(asks)
	}
	delete(found, "ssl.client.authentication")
	return found
}
