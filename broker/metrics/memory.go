package metrics

// memoryFamilies are the metrics of the real use of memory, which all brokers of a process share.
var memoryFamilies = []Family{
	{"weir_memory_limit_bytes", "gauge", "",
		"The memory limit of the process. Absent without a limit.",
		func(p *page, s *Snapshot) {
			if s.System.memoryLimit > 0 {
				p.writeValue("", float64(s.System.memoryLimit))
			}
		}},
	{"weir_memory_held_bytes", "gauge", "holder",
		"Memory that counts toward the limit and cannot be reclaimed, so without garbage and the page cache. " +
			"Holders in the heap are estimated from samples. Absent without a limit.",
		func(p *page, s *Snapshot) {
			for _, h := range s.System.memoryHolders {
				p.writeValue(labels("holder", h.Name), float64(h.Bytes))
			}
		}},
}
