package budget

// Spare returns how much one lease may add for something that only saves time, such as a larger
// buffer. Such leases leave half of the pool to those that must reserve, and shrink as it fills, so
// that the first holders do not take all. p may be nil, which has no limit.
func (p *Pool) Spare() int {
	if p == nil {
		return Unlimited
	}
	return max(p.size/2-p.Used(), 0) / 8
}

// ReserveBuffer returns the size for a buffer, without waiting: most, halved until the pool can
// spare it, or else least, which is not reserved. p may be nil.
func (p *Pool) ReserveBuffer(least, most int) (int, Lease) {
	if p == nil {
		return most, Lease{}
	}
	for spare := p.Spare(); most > spare; {
		most /= 2
	}
	if most > least {
		if l, ok := p.TryReserve(most); ok {
			return most, l
		}
	}
	return least, Lease{}
}

// BesideSpare returns the most that a lease can wait for without depending on the holders of spare
// memory. Two leases of that size exclude each other.
func (p *Pool) BesideSpare() int { return p.size / 32 * 15 }

// SetAside reserves up to n for a cache, without waiting. The first cache gets at most half of the
// pool, and all together five eighths.
func (p *Pool) SetAside(n int) Lease {
	l := p.Empty()
	l.Resize(min(n, max(p.size/8*5-p.Used(), 0)/5*4))
	return l
}
