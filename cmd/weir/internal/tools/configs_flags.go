package tools

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"weir/cmd/weir/internal/tools/flags"
	"weir/config"
)

// The types of entities that have settings, as kafka-configs names them.
const (
	topicEntity   = "topics"
	clientEntity  = "clients"
	userEntity    = "users"
	brokerEntity  = "brokers"
	loggerEntity  = "broker-loggers"
	ipEntity      = "ips"
	metricsEntity = "client-metrics"
	groupEntity   = "groups"
)

var entityTypes = []string{loggerEntity, topicEntity, clientEntity, userEntity, brokerEntity, ipEntity, metricsEntity,
	groupEntity}

// entityFlag is an option that stands for an entity type, such as --topic.
type entityFlag struct {
	*flags.Option
	entity string
}

// configFlags are the options of kafka-configs.
type configFlags struct {
	*flags.Options
	server, controller, config *flags.Option
	alter, describe, all       *flags.Option
	kind, name, byDefault      *flags.Option
	add, addFile, remove       *flags.Option
	named, defaults            []entityFlag

	types, names []string // of the entities; "" is the name of the default entity
}

func newConfigFlags() *configFlags {
	o := flags.NewOptions(false)
	f := &configFlags{Options: o}
	f.server = o.Value("bootstrap-server", "server to connect to", "The brokers to connect to first.")
	f.controller = o.Value("bootstrap-controller", "controller to connect to", "The controllers to connect to first.")
	f.config = o.Value("command-config", "command config property file", "A properties file for the admin client.")
	f.alter = o.Flag("alter", "Change the configs of an entity.")
	f.describe = o.Flag("describe", "Show the configs that override the defaults.")
	f.all = o.Flag("all", "With --describe, show all configs.")
	f.kind = o.Value("entity-type", "", "The type of the entity: "+strings.Join(entityTypes, ", "))
	f.name = o.Value("entity-name", "", "The name of the entity: topic, client id, user, broker id, IP address, "+
		"subscription or group.")
	f.byDefault = o.Flag("entity-default", "The default for all clients, users, brokers or IP addresses.")
	var b strings.Builder
	for _, list := range []struct {
		entity string
		scope  config.Scope
	}{{topicEntity, config.TopicScope}, {brokerEntity, config.BrokerScope}, {groupEntity, config.GroupScope},
		{metricsEntity, config.ClientMetricsScope}} {
		fmt.Fprintf(&b, "\nFor %s:", list.entity)
		for _, s := range config.Settings(list.scope) {
			if !s.Internal && !s.Weir {
				b.WriteString("\n\t" + s.Name)
			}
		}
	}
	f.add = o.Value("add-config", "", "The new configs: k1=v1,k2=[v1,v2],k3=v3. Brackets group values that "+
		"contain commas."+b.String())
	f.addFile = o.Value("add-config-file", "", "A properties file with the new configs.")
	f.remove = o.Value("delete-config", "", "The configs to remove: k1,k2").SeparatedBy(",")
	for _, e := range []struct{ name, entity, help string }{
		{"topic", topicEntity, "The name of a topic."}, {"client", clientEntity, "A client id."},
		{"user", userEntity, "The name of a user."},
		{"broker", brokerEntity, "The id of a broker."},
		{"broker-logger", loggerEntity, "The id of a broker, for the levels of its loggers."},
		{"ip", ipEntity, "An IP address."},
		{"client-metrics", metricsEntity, "The name of a subscription to client metrics."},
		{"group", groupEntity, "The name of a group."},
	} {
		f.named = append(f.named, entityFlag{o.Value(e.name, "", e.help), e.entity})
	}
	for _, e := range []struct{ name, entity string }{
		{"client-defaults", clientEntity}, {"user-defaults", userEntity}, {"broker-defaults", brokerEntity},
		{"ip-defaults", ipEntity},
	} {
		f.defaults = append(f.defaults, entityFlag{o.Flag(e.name, "The default for all "+e.entity+"."), e.entity})
	}
	return f
}

// entities reads the types and names of the entities.
func (f *configFlags) entities() {
	f.types = slices.Clone(f.kind.Values())
	names := f.name.Values()
	for _, o := range f.Order() {
		switch {
		case o == f.name && len(names) > 0:
			f.names, names = append(f.names, names[0]), names[1:]
		case o == f.byDefault:
			f.names = append(f.names, "")
		}
	}
	for _, e := range slices.Concat(f.named, f.defaults) {
		if e.Given() {
			f.types = append(f.types, e.entity)
			f.names = append(f.names, e.Text())
		}
	}
}

// check returns an error if options are missing or do not go together.
func (f *configFlags) check() error {
	if flags.Given(f.alter, f.describe) != 1 {
		return f.Misuse("Command must include exactly one action: --describe, --alter")
	}
	if err := f.Exclude(f.describe, f.alter, f.add, f.remove); err != nil {
		return err
	}
	f.entities()
	if err := first(f.ValueError(), f.checkTypes()); err != nil {
		return err
	}
	if flags.Given(f.server, f.controller) > 1 {
		return errors.New("Only one of --bootstrap-server or --bootstrap-controller can be specified")
	}
	if err := f.checkNames(); err != nil {
		return err
	}
	if f.describe.Given() {
		return f.checkDescribe()
	}
	return f.checkAlter()
}

func (f *configFlags) checkTypes() error {
	var twice []string
	for i, t := range f.types {
		if slices.Contains(f.types[:i], t) && !slices.Contains(twice, t) {
			twice = append(twice, t)
		}
	}
	if len(twice) > 0 {
		return errors.New("Duplicate entity type(s) specified: " + strings.Join(twice, ","))
	}
	if flags.Given(f.server, f.controller) == 0 {
		return errors.New("Either --bootstrap-server or --bootstrap-controller must be specified.")
	}
	for _, t := range f.types {
		if !slices.Contains(entityTypes, t) {
			return fmt.Errorf("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server "+
				"or --bootstrap-controller argument",
				t, strings.Join(entityTypes, ", "))
		}
	}
	switch {
	case len(f.types) == 0:
		return errors.New("At least one entity type must be specified")
	case len(f.types) > 1 && !(len(f.types) == 2 && f.hasEntity(userEntity) && f.hasEntity(clientEntity)):
		return errors.New("Only 'users' and 'clients' entity types may be specified together")
	}
	specific := slices.ContainsFunc(slices.Concat(f.named, f.defaults), func(e entityFlag) bool { return e.Given() })
	if specific && flags.Given(f.name, f.kind, f.byDefault) > 0 {
		return errors.New("--entity-{type,name,default} should not be used in conjunction with specific entity flags")
	}
	return nil
}

// hasEntity reports whether one of the entity types is given.
func (f *configFlags) hasEntity(types ...string) bool {
	return slices.ContainsFunc(f.types, func(t string) bool { return slices.Contains(types, t) })
}

// hasName reports whether an entity has a name, and is not a default.
func (f *configFlags) hasName() bool {
	return slices.ContainsFunc(f.names, func(n string) bool { return n != "" })
}

// checkNames returns an error for invalid names of entities.
func (f *configFlags) checkNames() error {
	for _, name := range f.names {
		if name == "" {
			continue
		}
		if f.hasEntity(brokerEntity, loggerEntity) {
			if _, err := strconv.ParseInt(name, 10, 32); err != nil {
				return fmt.Errorf("The entity name for %s must be a valid integer broker id, but it is: %s",
					f.types[0], name)
			}
		}
		if f.hasEntity(ipEntity) && net.ParseIP(name) == nil {
			if _, err := net.LookupHost(name); err != nil {
				return fmt.Errorf("The entity name for %s must be a valid IP or resolvable host, but it is: %s",
					f.types[0], name)
			}
		}
	}
	return nil
}

func (f *configFlags) checkDescribe() error {
	types := strings.Join(f.types, ",")
	if f.byDefault.Given() && !f.hasEntity(userEntity, clientEntity, brokerEntity, ipEntity) {
		return errors.New("--entity-default must not be specified with --describe of " + types)
	}
	if f.hasEntity(loggerEntity) && !f.hasName() {
		return errors.New("An entity name must be specified with --describe of " + types)
	}
	return nil
}

func (f *configFlags) checkAlter() error {
	if f.hasEntity(userEntity, clientEntity, brokerEntity, ipEntity) {
		if len(f.names) == 0 {
			return errors.New("An entity-name or default entity must be specified with --alter of users, clients, " +
				"brokers or ips")
		}
	} else if !f.hasName() {
		return errors.New("An entity name must be specified with --alter of " + strings.Join(f.types, ","))
	}
	if flags.Given(f.add, f.addFile) == 2 {
		return errors.New("Only one of --add-config or --add-config-file must be specified")
	}
	if flags.Given(f.add, f.addFile, f.remove) == 0 {
		return errors.New("At least one of --add-config, --add-config-file, or --delete-config must be specified " +
			"with --alter")
	}
	return nil
}
