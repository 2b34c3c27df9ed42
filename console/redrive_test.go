package console

import "testing"

// The brokers authorize a redrive as the console's user.
func TestRedrive(t *testing.T) {
	admin := secured(t)
	admin.post("/users", 200, "name", "bob", "password", "hush")
	admin.post("/create", 200, "name", "orders")
	admin.post("/create", 200, "name", "dead")
	admin.importText("dead", `{"value":{"n":1},"headers":{"__connect.errors.topic":"orders","__connect.errors.partition":"0"}}
		{"value":{"n":2},"headers":{"__connect.errors.topic":"orders","__connect.errors.partition":"0"}}
		{"value":{"n":3}}`)
	admin.contains(admin.get("/topics/dead", 200), "Return dead letters")
	const path = "/topics/dead/redrive?where=n>1"
	admin.contains(admin.post(path, 200), "Would return 1 record", "excludes 1 record", "1 record cannot be returned", "/topics/dead/0/2", `"Ready":true`)
	admin.contains(admin.post("/topics/dead/redrive?where=n", 400), "is not a condition")

	bob := show(t, Config{Client: loginAs("bob")}, admin.brokers()...)
	bob.post(path, 403)
	admin.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "read", "resource", "topic",
		"name", "*", "pattern", "literal")
	bob.contains(bob.post(path+"&action=return", 200), "lacks")
	readOnly := show(t, Config{Client: loginAs("admin"), ReadOnly: true}, admin.brokers()...)
	readOnly.get(path, 403)
	readOnly.post(path+"&action=return", 403)
	admin.contains(admin.get("/topics/orders", 200), "No records yet")

	admin.contains(admin.post(path+"&action=return", 200), "Returned 1 record")
	admin.contains(admin.post(path+"&action=return", 200), "No records were returned.", "1 record cannot be returned")
	admin.contains(admin.get("/topics/orders?where=n=2", 200), "Found 1 record among 1 record.")
}
