package login

import (
	"bytes"
	"testing"

	"weir/protocol"
)

// A process that the cluster knows can log in without a password, and both ends prove that they are
// such processes. Others are refused, also if they know the public key of such a process.
func TestProcessesLogIn(t *testing.T) {
	known := map[protocol.UUID]bool{}
	isKnown := func(id protocol.UUID) bool { return known[id] }
	open := func() *process {
		p, err := newProcess(isKnown)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	node, other, stranger := open(), open(), open()
	known[node.id], known[other.id] = true, true
	logIn := func(client, server *process, change func(token []byte)) (string, error) {
		talk, first, err := client.asUser("admin").Authenticate(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		exchange := &processExchange{process: server}
		answer, _, err := exchange.Step(bytes.Clone(first))
		if err != nil {
			return "", err
		}
		done, proof, err := talk.Challenge(answer)
		if err != nil {
			return "", err
		}
		if !done {
			t.Error("the client expects another answer")
		}
		change(proof)
		_, who, err := exchange.Step(proof)
		if err != nil {
			return "", err
		}
		return who.Name, nil
	}
	same := func([]byte) {}
	if user, err := logIn(node, other, same); err != nil || user != "admin" {
		t.Errorf("a node is the user %q, error %v", user, err)
	}
	if _, err := logIn(stranger, other, same); err == nil {
		t.Error("an unknown process is logged in")
	}
	if _, err := logIn(node, stranger, same); err == nil {
		t.Error("a node has logged in to an unknown process")
	}
	if _, err := logIn(node, other, func(proof []byte) { proof[0]++ }); err == nil {
		t.Error("a wrong proof is accepted")
	}
	for n := range helloSize + 1 {
		hello := append(bytes.Clone(node.key.PublicKey().Bytes()), make([]byte, nonceSize+1)...)
		exchange := &processExchange{process: other}
		if _, _, err := exchange.Step(hello[:n]); err == nil {
			t.Errorf("a token of %d bytes is accepted", n)
		}
	}
	exchange := &processExchange{process: other}
	if _, _, err := exchange.Step(append(node.hello(), "admin"...)); err != nil {
		t.Fatal(err)
	}
	if _, who, err := exchange.Step(processProof(make([]byte, 32), "client", nil, nil)); err == nil {
		t.Errorf("a thief of a public key is %v", who)
	}
}
