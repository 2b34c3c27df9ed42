package registration

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
)

type listener = kmsg.BrokerRegistrationRequestListener

// listeners returns what this broker should advertise.
func (r *Registration) listeners() (all []listener) {
	layers := config.Layers{Static: r.cfg.Settings,
		Broker: r.cfg.Node.Image().Config(controller.BrokerConfig, strconv.Itoa(int(r.cfg.NodeID)))}
	for _, e := range r.cfg.Endpoints {
		if !e.Controller && !slices.ContainsFunc(all, func(l listener) bool { return l.Name == e.Name }) {
			at := layers.Advertised(e)
			all = append(all, listener{Name: e.Name, Host: at.Host, Port: uint16(at.Port), SecurityProtocol: e.SecurityProtocol()})
		}
	}
	return all
}

// hasAlteredListeners reports whether a dynamic config has changed an address since the registration.
func (r *Registration) hasAlteredListeners() bool {
	return !slices.EqualFunc(r.advertised, r.listeners(), func(a, b listener) bool { return a.Host == b.Host && a.Port == b.Port })
}
