package file

import (
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"weir/proxy/filter"
	"weir/proxy/filter/access"
	"weir/proxy/filter/audit"
	"weir/proxy/filter/chaos"
	"weir/proxy/filter/emulate"
	"weir/proxy/filter/encrypt"
	"weir/proxy/filter/mask"
	"weir/proxy/filter/policy"
	"weir/proxy/filter/ratelimit"
	"weir/proxy/filter/readonly"
	"weir/proxy/filter/schemas"
	"weir/proxy/filter/tenant"
)

// auditConfig configures an audit filter.
type auditConfig struct {
	File string   `yaml:"file"`
	Keys []string `yaml:"keys"`
}

// filterFactory creates a filter from its entry in a file. It returns nil after reporting a
// problem.
type filterFactory func(*decoder, *File, filterEntry) filter.Filter

// filterFactories maps the names of filters in a file to the functions that create them.
var filterFactories = map[string]filterFactory{
	"read-only":  newFactory(readonly.New),
	"schemas":    newFileFactory(newSchemasFilter),
	"mask":       newFileFactory(newMaskFilter),
	"emulate":    newFactory(emulate.New),
	"access":     newFactory(access.New),
	"policy":     newPolicyFilter,
	"rate-limit": newFactory(newRateLimit),
	"tenant":     newFactory(tenant.New),
	"chaos":      newFactory(chaos.New),
	"audit":      newFileFactory(newAuditFilter),
	"encrypt":    newFileFactory(newEncryptFilter),
	"shadow":     newShadowFilter,
}

// newFactory returns a function that decodes the settings of a filter and creates the filter.
func newFactory[C any, F filter.Filter](create func(C) (F, error)) filterFactory {
	return newFileFactory(func(_ *File, c C) (F, error) { return create(c) })
}

// newFileFactory does the same for a filter that opens files.
func newFileFactory[C any, F filter.Filter](create func(*File, C) (F, error)) filterFactory {
	return func(d *decoder, f *File, entry filterEntry) filter.Filter {
		var config C
		before := len(d.problems)
		if entry.settings != nil {
			d.decode(entry.settings, reflect.ValueOf(&config).Elem())
		}
		if len(d.problems) > before {
			return nil
		}
		created, err := create(f, config)
		if err != nil {
			d.addProblem(entry.line, "filter %s: %v", entry.name, err)
			return nil
		}
		return created
	}
}

// newPolicyFilter cautions about rules that enforce nothing, or that no topic can meet.
func newPolicyFilter(d *decoder, f *File, entry filterEntry) filter.Filter {
	return newFactory(func(c policy.Config) (*policy.Filter, error) {
		rules := c
		rules.Users, rules.ExceptUsers, rules.Clients = nil, nil, nil
		if reflect.ValueOf(rules).IsZero() {
			d.addCaution(entry.line, "filter policy: it has no rules, so it enforces nothing: add one, or remove the filter")
		}
		if c.MaxPartitions > 0 && c.MinPartitions > c.MaxPartitions || c.MaxReplication > 0 && c.MinReplication > c.MaxReplication {
			d.addCaution(entry.line, "filter policy: a minimum is above its maximum, so no topic can meet both: exchange them")
		}
		c.Log = f.log.With("filter", "policy")
		return policy.New(c)
	})(d, f, entry)
}

func newRateLimit(c ratelimit.Config) (*ratelimit.Filter, error) { return ratelimit.New(c, time.Now) }

func newAuditFilter(f *File, c auditConfig) (*audit.Filter, error) {
	lines, err := f.openForAppend(c.File)
	if err != nil {
		return nil, err
	}
	return audit.New(lines, c.Keys)
}

type maskConfig struct {
	mask.Config
	registryKeys
}

func newMaskFilter(f *File, c maskConfig) (_ *mask.Filter, err error) {
	if c.Secret, err = f.readPassword("secret", c.Secret, c.SecretFile, c.SecretEnv); err != nil {
		return nil, err
	}
	if c.Registry, err = f.loadRegistry(c.registryKeys, "mask"); err != nil {
		return nil, err
	}
	c.Log = f.log.With("filter", "mask")
	return mask.New(c.Config)
}

type schemasConfig struct {
	schemas.Config
	registryKeys
}

func newSchemasFilter(f *File, c schemasConfig) (_ *schemas.Filter, err error) {
	if c.Registry, err = f.loadRegistry(c.registryKeys, "schemas"); err != nil {
		return nil, err
	}
	return schemas.New(c.Config)
}

func newEncryptFilter(f *File, c encrypt.Config) (_ *encrypt.Filter, err error) {
	if v := c.Vault; v != nil && v.TokenEnv != "" {
		if v.Token, err = f.readPassword("token", v.Token, v.TokenFile, v.TokenEnv); err != nil {
			return nil, fmt.Errorf("vault: %w", err)
		}
	}
	return encrypt.New(c, f.readFile, f.log)
}

// createFilters creates the filters of a cluster.
func (d *decoder) createFilters(f *File, entries []filterEntry) (created []filter.Filter) {
	var chain []chainLink
	for _, entry := range entries {
		if entry.name == "" {
			continue // decodeFilter has reported it
		}
		create, ok := filterFactories[entry.name]
		if !ok {
			names := strings.Join(slices.Sorted(maps.Keys(filterFactories)), ", ")
			d.addProblem(entry.line, "unknown filter %q: want one of %s", entry.name, names)
			continue
		}
		x := create(d, f, entry)
		if x == nil {
			continue
		}
		created = append(created, x)
		chain = append(chain, chainLink{filterEntry: entry, filter: x})
	}
	linkChain(chain)
	for i := range chain {
		d.checkFilter(&chain[i])
		if chain[i].name == "shadow" {
			d.checkPlaintext(&chain[i], chain[i+1:])
		}
	}
	return created
}

// openForAppend opens a file for appending. The names "" and "-" stand for standard error.
func (f *File) openForAppend(name string) (io.Writer, error) {
	if name == "" || name == "-" {
		return os.Stderr, nil
	}
	if f.checking {
		return io.Discard, nil
	}
	file, err := os.OpenFile(fullPath(name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	if err == nil {
		f.opened = append(f.opened, file)
	}
	return file, err
}
