package proxy

import (
	"net/url"
	"slices"

	"weir/security"
)

// Standby is a second upstream cluster, to which BeginSwitch can move the clients of a Cluster. Its
// fields are those that a Cluster has for its upstream.
type Standby struct {
	Upstream          []string
	UpstreamTLS       *security.TLS
	UpstreamSASL      *security.Credentials
	UpstreamMechanism security.Mechanism
	Via               *url.URL
	BrokerAddresses   []BrokerAddress
}

// Switched returns the configuration after a switch: Standby is the upstream, and the upstream is
// Standby. Without a Standby, nothing changes.
func (v Cluster) Switched() Cluster {
	if v.Standby == nil {
		return v
	}
	to := *v.Standby
	v.Standby = &Standby{
		Upstream:          v.Upstream,
		UpstreamTLS:       v.UpstreamTLS,
		UpstreamSASL:      v.UpstreamSASL,
		UpstreamMechanism: v.UpstreamMechanism,
		Via:               v.Via,
		BrokerAddresses:   v.BrokerAddresses,
	}
	v.Upstream = to.Upstream
	v.UpstreamTLS = to.UpstreamTLS
	v.UpstreamSASL = to.UpstreamSASL
	v.UpstreamMechanism = to.UpstreamMechanism
	v.Via = to.Via
	v.BrokerAddresses = to.BrokerAddresses
	return v
}

// checkStandby validates the settings of the second upstream.
func (v *Cluster) checkStandby() error {
	if v.Standby == nil {
		return nil
	}
	to := v.Switched()
	if err := to.checkUpstream(); err != nil {
		return invalidSetting("standby", "standby: %w", err)
	}
	if login, ok := v.SwitchMechanism.(*security.Credentials); ok {
		if err := login.Check(); err != nil {
			return invalidSetting("switch-sasl", "%w", err)
		}
	}
	if len(v.Routes) > 0 {
		return invalidSetting("standby", "standby: a cluster with routes cannot have a standby")
	}
	for _, addr := range to.Upstream {
		if slices.Contains(v.Upstream, addr) {
			return invalidSetting("standby", "standby: %s is already in upstream", addr)
		}
	}
	if v.SASL == nil && (v.upstreamLogin() == nil) != (to.upstreamLogin() == nil) {
		return invalidSetting("standby", "standby: either both clusters need upstream-sasl or neither, "+
			"because clients cannot change how they authenticate")
	}
	return nil
}
