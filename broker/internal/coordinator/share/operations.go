package share

import "weir/broker/internal/coordinator"

// Operation is an operation on the state of one share partition, such as (*Machine).Delete.
type Operation func(m *Machine, now int64, t coordinator.Token, k *Key) coordinator.Effects

// OnPartition returns the operation for one share partition, as the runtime needs it.
func (run Operation) OnPartition(k *Key) coordinator.Operation[*Machine] {
	return func(m *Machine, now int64, t coordinator.Token) coordinator.Effects {
		return run(m, now, t, k)
	}
}

// ToInitialize returns the operation Initialize.
func ToInitialize(stateEpoch int32, start int64) Operation {
	return func(m *Machine, now int64, t coordinator.Token, k *Key) coordinator.Effects {
		return m.Initialize(now, t, k, stateEpoch, start)
	}
}

// ToRead returns the operation Read.
func ToRead(leaderEpoch int32) Operation {
	return func(m *Machine, now int64, t coordinator.Token, k *Key) coordinator.Effects {
		return m.Read(now, t, k, leaderEpoch)
	}
}

// ToWrite returns the operation Write.
func ToWrite(w *Write) Operation {
	return func(m *Machine, now int64, t coordinator.Token, k *Key) coordinator.Effects {
		return m.Write(now, t, k, w)
	}
}
