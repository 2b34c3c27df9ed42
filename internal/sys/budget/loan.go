package budget

import "container/list"

// A pool lends its free memory to requests that wait for a client or a peer, so that they need not
// hold a lease that others wait for. Only a pool whose reservations never wait may lend.
//
// Invariants:
//
//  1. Reservations ignore loans, so a loan never delays or denies one.
//  2. A reservation that needs lent memory recalls it, the oldest loan of the lowest rank first.
//  3. A borrower recalls only loans of a lower rank, so borrowers cannot recall each other in a loop.
//  4. Fixed loans cannot be recalled. They get at most half of the pool, which limits how far it can
//     be exceeded. The other ranks leave them a quarter of the free memory.

// Rank orders the loans of a pool.
type Rank int8

// The ranks, from the lowest.
const (
	Idle   Rank = iota // the long poll of a consumer that has not received records recently
	Active             // any other long poll
	fixed
)

// maxLent limits the loans of a pool that only counts.
const maxLent = 256 << 20

// loans is the part of a Pool that its lock guards.
type loans struct {
	fixedBytes int
	recallable [fixed]list.List // of *RecallableLoan, oldest first
	bytes      [fixed]int       // in each list
}

// lendable returns the memory that all loans may hold together. The caller holds the lock.
func (p *Pool) lendable() int { return max(min(p.size-p.reserved(), maxLent), 0) }

// recall ends loans below a rank until all loans together hold at most n. The caller holds the lock.
func (p *Pool) recall(below Rank, n int) {
	for rank := range below {
		for all := &p.loans.recallable[rank]; all.Len() > 0 && int(p.lent.Load()) > n; {
			l := all.Front().Value.(*RecallableLoan)
			l.remove()
			l.recall()
		}
	}
}

// Loan is lent memory that cannot be recalled. It has one owner, like a Lease. The zero value holds
// nothing, and can only be returned.
type Loan struct {
	pool *Pool
	held int
}

// EmptyLoan returns a loan that holds nothing, for TryResize.
func (p *Pool) EmptyLoan() Loan { return Loan{pool: p} }

// Pool returns the loan's pool, or nil for the zero value.
func (l *Loan) Pool() *Pool { return l.pool }

// Held returns how much the loan holds.
func (l *Loan) Held() int { return l.held }

// TryResize makes the loan hold n, if the pool can lend that. Shrinking always succeeds.
func (l *Loan) TryResize(n int) bool {
	p, more := l.pool, n-l.held
	if more == 0 {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if more > 0 && (int(p.lent.Load())+more > p.lendable() || p.loans.fixedBytes+more > min(p.size, maxLent)/2) {
		return false
	}
	p.loans.fixedBytes += more
	p.lent.Add(int64(more))
	l.held = n
	return true
}

// Return returns all that the loan holds. It may be called repeatedly.
func (l *Loan) Return() { l.TryResize(0) }

// Replace moves all of a lease into an empty loan, if the pool can lend that. restore moves it back
// without waiting.
func (p *Pool) Replace(l *Lease) (restore func()) {
	loan, n := p.EmptyLoan(), l.Held()
	if n == 0 || !loan.TryResize(n) {
		return func() {}
	}
	l.Release()
	return func() {
		l.Resize(n)
		loan.Return()
	}
}

// RecallableLoan is lent memory whose holder can stop waiting at any time.
type RecallableLoan struct {
	pool    *Pool
	held    int
	rank    Rank
	recall  func()
	element *list.Element // nil after the loan has ended
}

// Lend returns a loan of n, or nil. The pool may call recall once, before Return has returned, and then
// counts the loan as ended. recall must neither block nor use the pool.
func (p *Pool) Lend(n int, rank Rank, recall func()) *RecallableLoan {
	p.mu.Lock()
	defer p.mu.Unlock()
	others, kept := p.lendable()/4*3-n, int(p.lent.Load())
	for lower := range rank {
		kept -= p.loans.bytes[lower]
	}
	if kept > others {
		return nil
	}
	p.recall(rank, others)
	l := &RecallableLoan{pool: p, held: n, rank: rank, recall: recall}
	l.element = p.loans.recallable[rank].PushBack(l)
	p.loans.bytes[rank] += n
	p.lent.Add(int64(n))
	return l
}

// Return ends the loan. It may be called repeatedly, and on nil.
func (l *RecallableLoan) Return() {
	if l == nil {
		return
	}
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	if l.element != nil {
		l.remove()
	}
}

// remove ends the loan. The caller holds the pool's lock.
func (l *RecallableLoan) remove() {
	p := l.pool
	p.loans.recallable[l.rank].Remove(l.element)
	l.element = nil
	p.loans.bytes[l.rank] -= l.held
	p.lent.Add(-int64(l.held))
}
