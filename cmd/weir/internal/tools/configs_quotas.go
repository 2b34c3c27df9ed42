package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/client"
	"weir/internal/text/java"
	"weir/internal/text/lazyregexp"
)

// The names of quotas.
var (
	userQuotas = []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}
	ipQuotas   = []string{"connection_creation_rate"}
)

// quotaTypes are the names of entity types in the protocol.
var quotaTypes = map[string]string{userEntity: "user", clientEntity: "client-id", ipEntity: "ip"}

// isSCRAM reports whether a setting of a user is a SCRAM credential.
func isSCRAM(name string) bool { return client.SCRAM(name) != 0 }

// sort3 divides settings of users into quotas, credentials and unknown settings.
func sort3(names []string) (quotas, credentials, unknown []string) {
	for _, name := range names {
		switch {
		case slices.Contains(userQuotas, name):
			quotas = append(quotas, name)
		case isSCRAM(name):
			credentials = append(credentials, name)
		default:
			unknown = append(unknown, name)
		}
	}
	client.HashOrder(unknown, 0)
	return quotas, credentials, unknown
}

func (t *configTool) alterUsers(ctx context.Context, added client.Properties, removed []string) error {
	addQuotas, addSCRAM, addUnknown := sort3(sortedKeys(added))
	dropQuotas, dropSCRAM, dropUnknown := sort3(removed)
	if t.types[0] == clientEntity || len(t.types) == 2 {
		addUnknown, dropUnknown = append(addUnknown, addSCRAM...), append(dropUnknown, dropSCRAM...)
	}
	what := "quota and SCRAM credential configs"
	entity := userEntity
	if t.types[0] == clientEntity || len(t.types) == 2 {
		what = "quota configs"
		entity = clientEntity
	}
	const unexpected = "Only %s can be %s for '%s' using --bootstrap-server. Unexpected config names: %s"
	if len(addUnknown) > 0 {
		return fmt.Errorf(unexpected, what, "added", entity, strings.Join(addUnknown, ","))
	}
	if len(dropUnknown) > 0 {
		return fmt.Errorf(unexpected, what, "deleted", entity, strings.Join(dropUnknown, ","))
	}
	quotas := len(addQuotas)+len(dropQuotas) > 0
	if len(addSCRAM)+len(dropSCRAM) > 0 {
		if slices.Contains(t.names, "") {
			return errors.New("The use of --entity-default or --user-defaults is not allowed with User SCRAM " +
				"Credentials using --bootstrap-server.")
		}
		if ctx.Value(viaZooKeeperKey{}) != nil && len(added)+len(removed) > 1 {
			return t.alterUserInSteps(ctx, added, removed)
		}
		if quotas {
			return errors.New("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using " +
				"--bootstrap-server.")
		}
	}
	if quotas {
		return t.alterQuotas(ctx, added, removed)
	}
	return t.alterCredentials(ctx, added, removed)
}

func (t *configTool) alterIPs(ctx context.Context, added client.Properties, removed []string) error {
	names := unique(append(sortedKeys(added), removed...))
	names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(ipQuotas, n) })
	if len(names) > 0 {
		client.HashOrder(names, 0)
		return errors.New("Only connection quota configs can be added for 'ips' using --bootstrap-server. Unexpected " +
			"config names: " + strings.Join(names, ", "))
	}
	return t.alterQuotas(ctx, added, removed)
}

// quotaEntity returns the entity that the options name.
func (t *configTool) quotaEntity() client.QuotaEntity {
	e := client.QuotaEntity{}
	for i, kind := range t.types {
		name := t.names[i]
		if name == "" {
			e[quotaTypes[kind]] = nil
		} else {
			e[quotaTypes[kind]] = &name
		}
	}
	return e
}

func (t *configTool) quotas(ctx context.Context) ([]client.Quotas, error) {
	if len(t.names) > len(t.types) {
		return nil, errors.New("More entity names specified than entity types")
	}
	var filters []client.QuotaFilter
	for i, kind := range t.types {
		f := client.QuotaFilter{Type: quotaTypes[kind]}
		if i < len(t.names) {
			f.Name = &t.names[i]
		}
		filters = append(filters, f)
	}
	all, err := t.kafka.DescribeQuotas(ctx, filters)
	if err != nil {
		return nil, client.Execution(err)
	}
	return all, nil
}

func (t *configTool) alterQuotas(ctx context.Context, added client.Properties, removed []string) error {
	old, err := t.quotas(ctx)
	if err != nil {
		return err
	}
	var absent []string
	for _, name := range removed {
		if len(old) == 0 || !slices.ContainsFunc(old[0].Values, func(q client.Quota) bool { return q.Name == name }) {
			absent = append(absent, name)
		}
	}
	if len(absent) > 0 {
		return errors.New("Invalid config(s): " + strings.Join(absent, ","))
	}
	values := map[string]float64{}
	for _, name := range sortedKeys(added) {
		if values[name], err = strconv.ParseFloat(added[name], 64); err != nil {
			return fmt.Errorf("Cannot parse quota configuration value for %s: %s", name, added[name])
		}
	}
	if err := t.kafka.AlterQuotas(ctx, t.quotaEntity(), values, removed); err != nil {
		return client.Execution(err)
	}
	return nil
}

var credential = lazyregexp.New(`^(?:iterations=(-?[0-9]*),)?password=(.*)$`)

func parsePasswords(added client.Properties) (map[string]client.Password, error) {
	passwords := map[string]client.Password{}
	for _, mechanism := range sortedKeys(added) {
		m := credential().FindStringSubmatch(added[mechanism])
		if m == nil {
			return nil, fmt.Errorf("Invalid credential property %s=%s",
				strings.ReplaceAll(mechanism, "-", "_"), added[mechanism])
		}
		iterations := 4096
		if m[1] != "" && m[1] != "-1" {
			n, err := strconv.ParseInt(m[1], 10, 32)
			if err != nil {
				return nil, fmt.Errorf("For input string: %q", m[1])
			}
			if n < 4096 {
				return nil, fmt.Errorf("Iterations %d is less than the minimum 4096 required for %s", n, mechanism)
			}
			iterations = int(n)
		}
		passwords[mechanism] = client.Password{Text: m[2], Iterations: iterations}
	}
	return passwords, nil
}

func (t *configTool) alterCredentials(ctx context.Context, added client.Properties, removed []string) error {
	passwords, err := parsePasswords(added)
	if err != nil {
		return err
	}
	if err := t.kafka.AlterCredentials(ctx, t.names[0], passwords, removed); err != nil {
		return client.Execution(err)
	}
	if len(passwords) > 0 && slices.Contains(t.kafka.NodeUsers(ctx), t.names[0]) {
		fmt.Fprintf(t.Err, "Note: the brokers authenticate to each other as user %s. Running brokers are not "+
			"affected. Before you restart a broker, change the password in its sasl.jaas.config too.\n",
			t.names[0])
	}
	return nil
}

// describeQuotas shows the quotas of users, clients and IP addresses, and the credentials of users.
func (t *configTool) describeQuotas(ctx context.Context) error {
	all, err := t.quotas(ctx)
	if err != nil {
		return err
	}
	for _, q := range all {
		var entity, values []string
		for _, kind := range []struct{ name, shown string }{{"user", "user-principal"}, {"client-id", "client-id"},
			{"ip", "ip"}} {
			if name, ok := q.Entity[kind.name]; ok && name == nil {
				entity = append(entity, "the default "+kind.shown)
			} else if ok {
				entity = append(entity, kind.shown+" '"+*name+"'")
			}
		}
		for _, v := range q.Values {
			values = append(values, v.Name+"="+java.FormatFloat(v.Value, 64))
		}
		fmt.Fprintf(t.Out, "Quota configs for %s are %s\n", strings.Join(entity, ", "), strings.Join(values, ", "))
	}
	if t.hasEntity(clientEntity, ipEntity) || slices.Contains(t.names, "") {
		return nil
	}
	users, err := t.kafka.DescribeCredentials(ctx, t.names)
	if err != nil {
		return client.Execution(err)
	}
	for _, u := range users {
		if u.Err != nil {
			fmt.Fprintf(t.Out, "Error retrieving SCRAM credential configs for user-principal '%s': "+
				"ExecutionException: %s\n", u.Name, client.Java(u.Err))
			continue
		}
		fmt.Fprintf(t.Out, "SCRAM credential configs for user-principal '%s' are %s\n",
			u.Name, strings.Join(u.Credentials, ", "))
	}
	return nil
}
