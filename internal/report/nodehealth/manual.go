package nodehealth

// isManual is set by UseManualTicks.
var isManual bool

// UseManualTicks stops the time for all Disks of the process: only Tick starts a probe or finds an
// operation slow. It is for TestMain, before any Disk exists.
func UseManualTicks() { isManual = true }

// ProbeTicks is how many ticks it takes until a healthy disk of a cluster is probed.
const ProbeTicks = probeTicks

// Tick lets a fifth of the timeout pass, after UseManualTicks. Calls must not overlap.
func (d *Disk) Tick() {
	if !isManual {
		panic("nodehealth: Tick needs UseManualTicks")
	}
	d.tick()
}

// Idle reports whether no operation or probe is in progress, so that a tick finds nothing slow.
func (d *Disk) Idle() bool {
	return !d.probing.Load() && !d.kinds[Write].busy() && !d.kinds[Sync].busy()
}
