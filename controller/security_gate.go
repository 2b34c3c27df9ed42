package controller

import (
	"fmt"

	"weir/protocol"
)

// SecurityVersion is the feature of metadata that holds access control entries, SCRAM credentials
// and delegation tokens. A broker that is too old for it cannot read such records. The first of
// them finalizes the feature, and from then on no such broker is admitted.
const SecurityVersion = "weir.security.version"

// securityGate keeps such records from a cluster that has a broker which cannot read them.
type securityGate struct {
	problem outcome // why there can be none yet
	closed  bool    // the feature is not finalized
}

func newSecurityGate(m *Image) securityGate {
	if m.Feature(SecurityVersion) > 0 {
		return securityGate{}
	}
	g := securityGate{closed: true}
	for _, b := range m.brokers {
		if f, ok := b.feature(SecurityVersion); !ok || f.Max < 1 {
			g.problem = outcome{
				protocol.UnsupportedVersion,
				fmt.Sprintf("Broker %d runs a version that does not support ACLs, SCRAM credentials and "+
					"delegation tokens. Upgrade it first.", b.ID),
			}
		}
	}
	return g
}

// withFeature finalizes the feature if these are the first records that need it.
func (g *securityGate) withFeature(records []Record) []Record {
	if g.closed && len(records) > 0 {
		return append([]Record{&FeatureLevelRecord{Name: SecurityVersion, Level: 1}}, records...)
	}
	return records
}

// holdsSecurity reports whether the metadata has records that need the feature.
func (s *security) holdsSecurity() bool {
	return s.acls.size+s.scram.size+s.tokens.size > 0
}
