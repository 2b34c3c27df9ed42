package file

import (
	"errors"
	"reflect"
	"strings"

	"weir/proxy"
	"weir/proxy/filter"
	"weir/proxy/filter/shadow"
	"weir/proxy/internal/glob"
)

// shadowConfig configures a filter that copies records to a second cluster. The second cluster has
// the same keys as the upstream of a cluster.
type shadowConfig struct {
	Topics        []string       `yaml:"topics"`
	Name          string         `yaml:"name"`
	Buffer        int            `yaml:"buffer"`
	Plaintext     bool           `yaml:"plaintext"` // see checkPlaintext
	Upstream      []string       `yaml:"upstream"`
	UpstreamTLS   upstreamSwitch `yaml:"upstream-tls"`
	UpstreamSASL  *credentials   `yaml:"upstream-sasl" security:"true"`
	UpstreamProxy string         `yaml:"upstream-proxy"`

	BrokerAddresses []brokerAddress `yaml:"broker-addresses"`
}

// newShadowFilter is the filterFactory of the filter shadow.
func newShadowFilter(d *decoder, f *File, entry filterEntry) filter.Filter {
	var c shadowConfig
	before := len(d.problems)
	if entry.settings != nil {
		d.decode(entry.settings, reflect.ValueOf(&c).Elem())
	}
	if len(d.problems) > before {
		return nil
	}
	there := proxy.Cluster{Upstream: c.Upstream, BrokerAddresses: convertBrokerAddresses(c.BrokerAddresses)}
	if n := entry.settings; n != nil {
		there.UpstreamTLS = f.loadUpstreamTLS(d, c.UpstreamTLS, n, c.UpstreamSASL)
		there.UpstreamSASL, there.UpstreamMechanism = f.loadUpstreamSASL(d, c.UpstreamSASL, n)
		there.Via = parseUpstreamProxy(d, c.UpstreamProxy, lineOf(n, "upstream-proxy"))
	}
	if len(d.problems) > before {
		return nil
	}
	created, err := f.openShadow(c, there)
	if err != nil {
		line := entry.line
		if invalid, ok := errors.AsType[*proxy.InvalidCluster](err); ok && entry.settings != nil {
			line = lineOf(entry.settings, invalid.Key)
		}
		d.addProblem(line, "filter shadow: %v", err)
		return nil
	}
	f.shadows = append(f.shadows, upstream{Cluster: there, line: entry.line, needsLogin: true})
	return created
}

// checkPlaintext reports a shadow filter that copies records before a later filter encrypts them.
func (d *decoder) checkPlaintext(l *chainLink, later []chainLink) {
	var c shadowConfig
	if new(decoder).decode(l.settings, reflect.ValueOf(&c).Elem()); c.Plaintext { // d has its problems already
		return
	}
	for _, e := range later {
		if e.name != "encrypt" {
			continue
		}
		between := strings.TrimSuffix(e.prefix, l.prefix)
		moved := func(patterns []string) (all []string) { // to the names that e sees
			for _, p := range patterns {
				all = append(all, between+p)
			}
			return all
		}
		earlier := moved(l.encrypted)
		if _, headers := lookup(e.settings, "headers"); headers != nil && len(headers.Content) > 0 {
			earlier = nil // an earlier filter may encrypt only the values
		}
		_, topics := lookup(e.settings, "topics")
		for _, copied := range moved(glob.Behind(l.prefix, false, c.Topics...)) {
			for _, n := range topics.Content {
				for _, encrypted := range glob.Behind(e.prefix, true, n.Value) {
					isCiphertext := glob.Covers(earlier, []string{copied}) || glob.Covers(earlier, []string{encrypted})
					if glob.MayOverlap([]string{copied}, []string{encrypted}) && !isCiphertext {
						d.addProblem(l.line, "filter shadow: the second cluster would get the plaintext of %q, which the filter in line %d "+
							"encrypts: move shadow after encrypt, or set plaintext: true if that is intended", n.Value, e.line)
						return
					}
				}
			}
		}
	}
}

// openShadow creates the filter. It ends when the file is closed.
func (f *File) openShadow(c shadowConfig, there proxy.Cluster) (*shadow.Filter, error) {
	dial, err := proxy.Dialer(there)
	if err != nil {
		return nil, err
	}
	created, err := shadow.New(shadow.Config{
		Topics: c.Topics, Name: c.Name, Buffer: c.Buffer, Upstream: c.Upstream, Dial: dial,
	}, f.log)
	if err != nil {
		return nil, err
	}
	f.opened = append(f.opened, created)
	return created, nil
}
