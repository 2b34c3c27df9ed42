package budget

import (
	"math/rand/v2"
	"slices"
	"testing"

	"weir/internal/testkit/testseed"
)

func TestRanksOfLoans(t *testing.T) {
	p := NewPool("test", 400, "the test")
	var recalled []string
	lend := func(name string, n int, rank Rank) bool {
		return p.Lend(n, rank, func() { recalled = append(recalled, name) }) != nil
	}
	expect := func(ok bool, want ...string) {
		t.Helper()
		if !ok || !slices.Equal(recalled, want) {
			t.Fatalf("result: %t; recalled %q, want %q", ok, recalled, want)
		}
	}
	expect(lend("a", 100, Active) && lend("b", 100, Idle) && lend("c", 100, Idle))
	expect(!lend("equal rank", 1, Idle))
	expect(!lend("too large even without the idle ones", 201, Active))
	expect(lend("d", 100, Active), "b")
	unread := p.EmptyLoan()
	expect(!unread.TryResize(101) && unread.TryResize(100), "b")
	_, ok := p.TryReserve(150)
	expect(ok, "b", "c", "a")
}

// Random steps keep the invariants of loan.go.
func TestLoansNeverDenyAReservation(t *testing.T) {
	const size = 1000
	r := rand.New(rand.NewPCG(testseed.Get(t), 0))
	p, plain := NewPool("test", size, "the test"), NewPool("without loans", size, "the test")
	lease, twin := p.Empty(), plain.Empty()
	loans := []Loan{p.EmptyLoan(), p.EmptyLoan(), p.EmptyLoan()}
	var polls [8]*RecallableLoan
	var held [len(polls)]int
	for range 20_000 {
		switch i, n := r.IntN(len(polls)), r.IntN(size>>r.IntN(4)); r.IntN(3) {
		case 0:
			if lease.TryResize(n) != twin.TryResize(n) {
				t.Fatalf("loans have changed the result of a reservation of %d", n)
			}
		case 1:
			loans[i%len(loans)].TryResize(n)
		default:
			polls[i].Return()
			held[i] = 0
			if polls[i] = p.Lend(n, Rank(r.IntN(2)), func() { held[i] = 0 }); polls[i] != nil {
				held[i] = n
			}
		}
		fixedBytes, recallable := loans[0].Held()+loans[1].Held()+loans[2].Held(), 0
		for _, n := range held {
			recallable += n
		}
		if p.Used() != lease.Held()+fixedBytes+recallable || fixedBytes > size/2 || p.Used() > size && recallable > 0 {
			t.Fatalf("%d are used: %d reserved, %d fixed, %d recallable", p.Used(), lease.Held(), fixedBytes, recallable)
		}
	}
}
