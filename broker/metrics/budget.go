package metrics

import "weir/internal/sys/budget"

// budgetFamilies are the metrics of the memory and descriptor budgets.
var budgetFamilies = []Family{
	{"weir_memory_budget_limit_bytes", "gauge", "budget",
		"Size of a memory budget. Budgets without a limit are omitted.",
		perPool((*budget.Budget).Memory, (*budget.Pool).Size)},
	{"weir_memory_budget_used_bytes", "gauge", "budget",
		"Memory that is reserved from a budget.",
		perPool((*budget.Budget).Memory, (*budget.Pool).Used)},
	{"weir_memory_budget_waits_total", "counter", "budget",
		"Reservations that had to wait for memory.",
		perPool((*budget.Budget).Memory, (*budget.Pool).Waits)},
	{"weir_memory_budget_rejections_total", "counter", "budget",
		"Reservations that failed: the request or connection was rejected, or continued with less memory.",
		perPool((*budget.Budget).Memory, (*budget.Pool).Denials)},
	{"weir_descriptor_budget_limit", "gauge", "budget",
		"Size of a file descriptor budget. Budgets without a limit are omitted.",
		perPool((*budget.Budget).Descriptors, (*budget.Pool).Size)},
	{"weir_descriptor_budget_used", "gauge", "budget",
		"File descriptors that are reserved from a budget.",
		perPool((*budget.Budget).Descriptors, (*budget.Pool).Used)},
	{"weir_descriptor_budget_rejections_total", "counter", "budget",
		"Reservations of a file descriptor that failed.",
		perPool((*budget.Budget).Descriptors, (*budget.Pool).Denials)},
}

func perPool[N int | int64](pools func(*budget.Budget) []*budget.Pool, value func(*budget.Pool) N) func(*page, *Snapshot) {
	return func(p *page, s *Snapshot) {
		if s.Budget == nil {
			return
		}
		for _, pool := range pools(s.Budget) {
			if n := value(pool); n != budget.Unlimited {
				p.writeValue(labels("budget", pool.Name()), float64(n))
			}
		}
	}
}
