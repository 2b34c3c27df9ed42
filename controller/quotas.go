package controller

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
)

// The keys of client quotas (org.apache.kafka.server.config.QuotaConfig).
const (
	ProducerByteRate       = "producer_byte_rate"
	ConsumerByteRate       = "consumer_byte_rate"
	RequestPercentage      = "request_percentage"
	ControllerMutationRate = "controller_mutation_rate"
	ConnectionCreationRate = "connection_creation_rate"
)

// The types of the parts of a quota entity (org.apache.kafka.common.quota.ClientQuotaEntity).
const (
	quotaUser     = "user"
	quotaClientID = "client-id"
	quotaIP       = "ip"
)

// QuotaEntity identifies the clients that a quota is for: those of a user, with a client id, of a
// user with a client id, or at an IP address.
type QuotaEntity struct {
	User, ClientID, IP QuotaName
}

// QuotaName is one part of a QuotaEntity. Its zero value means that the entity does not have the
// part.
type QuotaName struct {
	Name    string // "" for the default
	Default bool   // for all names without a quota of their own
}

// QuotaFor returns the part for a name. For "" it returns no part.
func QuotaFor(name string) QuotaName { return QuotaName{Name: name} }

// QuotaDefault returns the part for all names without a quota of their own.
var QuotaDefault = QuotaName{Default: true}

// IsSet reports whether the entity has this part.
func (n QuotaName) IsSet() bool { return n != QuotaName{} }

// QuotaPart is a part of an entity with its type, as in records and messages.
type QuotaPart struct {
	Type string
	Name *string // nil for the default
}

// Parts returns the parts of the entity, in the order of Kafka's responses.
func (e QuotaEntity) Parts() []QuotaPart {
	var parts []QuotaPart
	for _, p := range []struct {
		kind string
		name QuotaName
	}{{quotaIP, e.IP}, {quotaClientID, e.ClientID}, {quotaUser, e.User}} {
		switch {
		case p.name.Default:
			parts = append(parts, QuotaPart{Type: p.kind})
		case p.name.IsSet():
			parts = append(parts, QuotaPart{p.kind, &p.name.Name})
		}
	}
	return parts
}

// partOf returns the part of a type, or nil for an unknown type.
func (e *QuotaEntity) partOf(kind string) *QuotaName {
	switch kind {
	case quotaUser:
		return &e.User
	case quotaClientID:
		return &e.ClientID
	case quotaIP:
		return &e.IP
	}
	return nil
}

// setPart sets a part of the entity. It returns false for an unknown type or an empty name.
func (e *QuotaEntity) setPart(p QuotaPart) bool {
	to := e.partOf(p.Type)
	switch {
	case to == nil || p.Name != nil && *p.Name == "":
		return false
	case p.Name == nil:
		*to = QuotaDefault
	default:
		*to = QuotaFor(*p.Name)
	}
	return true
}

func compareQuotaEntity(a, b QuotaEntity) int {
	return cmp.Or(compareQuotaName(a.IP, b.IP), compareQuotaName(a.User, b.User),
		compareQuotaName(a.ClientID, b.ClientID))
}

// compareQuotaName orders missing parts first, then the default, then names.
func compareQuotaName(a, b QuotaName) int {
	if a.Default != b.Default {
		switch {
		case a.Default && b.IsSet() || b.Default && !a.IsSet():
			return -1
		default:
			return 1
		}
	}
	return cmp.Compare(a.Name, b.Name)
}

// Quotas iterates over the entities that have client quotas, with their values by key.
func (m *quotaTable) Quotas() iter.Seq2[QuotaEntity, map[string]float64] { return m.quotas.entries() }

// Quota returns the client quotas of an entity by key, or nil.
func (m *quotaTable) Quota(e QuotaEntity) map[string]float64 {
	q, _ := m.quotas.get(e)
	return q
}

// QuotaOf returns the quota of a client, and the entity whose clients share it. value returns the
// quota of an entity. The most specific entity counts. Quotas for client ids do not apply to a
// client without one.
func QuotaOf(
	user, clientID string, value func(QuotaEntity) (float64, bool),
) (who QuotaEntity, limit float64, ok bool) {
	u := QuotaFor(user)
	c := QuotaFor(clientID)
	all := QuotaDefault
	none := QuotaName{}
	for _, level := range [...][2]QuotaName{
		{u, c}, {u, all}, {u, none}, {all, c}, {all, all}, {all, none}, {none, c}, {none, all},
	} {
		if level[1] == all && !c.IsSet() {
			continue
		}
		limit, ok := value(QuotaEntity{User: level[0], ClientID: level[1]})
		if !ok {
			continue
		}
		if level[0].IsSet() {
			who.User = u
		}
		if level[1].IsSet() {
			who.ClientID = c
		}
		return who, limit, true
	}
	return who, 0, false
}

// NumQuotas returns the number of entities that have client quotas.
func (m *quotaTable) NumQuotas() int { return m.quotas.size }

func (g *merger) setQuota(rec *ClientQuotaRecord) error {
	var e QuotaEntity
	for _, p := range rec.Entity {
		if !e.setPart(p) {
			return fmt.Errorf("quota entity type %q is unknown, or has an empty name", p.Type)
		}
	}
	if e == (QuotaEntity{}) {
		return errors.New("the quota has no entity")
	}
	if g.quotas == nil {
		g.quotas = newMapEdit(g.image.quotas)
	}
	old, _ := g.quotas.get(e)
	values := maps.Clone(old)
	if values == nil {
		values = map[string]float64{}
	}
	if rec.Remove {
		delete(values, rec.Key)
	} else {
		values[rec.Key] = rec.Value
	}
	if len(values) == 0 {
		g.quotas.delete(e)
	} else {
		g.quotas.set(e, values)
	}
	return nil
}

func (m *quotaTable) yieldQuotas(yield func(Record) bool) bool {
	for e, values := range m.Quotas() {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if !yield(&ClientQuotaRecord{Entity: e.Parts(), Key: key, Value: values[key]}) {
				return false
			}
		}
	}
	return true
}

// hasSameQuotas reports whether o has the same client quotas.
func (m *quotaTable) hasSameQuotas(o *quotaTable) bool {
	if m.quotas.size != o.quotas.size {
		return false
	}
	for e, values := range m.Quotas() {
		if !maps.Equal(values, o.Quota(e)) {
			return false
		}
	}
	return true
}
