package ports

// FreeBase proposes a base port for a cluster: no other cluster is near, and isFree holds for the
// ports of its brokers. It returns 0 if there is none.
func (b *Book) FreeBase(name string, isFree func(port int) bool) int {
	c := b.cluster(name)
	first := (c.Base/near + 1) * near
	for _, start := range []int{first, 10_000} {
		for base := start; base+near <= maxPort; base += near {
			if b.isFarFromOthers(c, base) && b.fits(c, base, isFree) {
				b.proposed[name] = base
				return base
			}
		}
	}
	return 0
}

// isFarFromOthers reports whether no other cluster is likely to need a port from base on.
func (b *Book) isFarFromOthers(c *Cluster, base int) bool {
	inRange := func(port int) bool { return port >= base && port < base+near }
	for _, a := range b.reserved {
		if inRange(a.Port) {
			return false
		}
	}
	for _, other := range b.clusters {
		usual := other.Base
		if proposed := b.proposed[other.Name]; proposed > 0 && other.Name != c.Name {
			usual = proposed
		}
		isNear := usual > 0 && max(usual-base, base-usual) < near
		if inRange(other.Bootstrap.Port) || isNear && other.Name != c.Name {
			return false
		}
	}
	return true
}

// fits reports whether all brokers of a cluster would get free ports.
func (b *Book) fits(c *Cluster, base int, isFree func(port int) bool) bool {
	for _, id := range b.listed[c.Name] {
		port := base + int(id)
		if port > maxPort || b.collision(c, id, port) != nil || !isFree(port) {
			return false
		}
	}
	return true
}
