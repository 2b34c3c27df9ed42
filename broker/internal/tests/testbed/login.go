package testbed

// The JAAS configs of the user admin.
const (
	PlainLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="hush-hush" user_admin="hush-hush";`
	ScramLogin = `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="hush-hush";`
)
