package file

import "time"

// document is a configuration file. The tags hold the YAML keys; a test checks that docs/reference/proxy.md
// explains them. A key with the tag security:"true" must not be left without a value.
type document struct {
	Clusters []cluster `yaml:"clusters"`
	Status   string    `yaml:"status"`
	State    string    `yaml:"state"` // a directory

	DrainTime time.Duration `yaml:"drain-time"`
}

type cluster struct {
	Name          string         `yaml:"name"`
	Upstream      []string       `yaml:"upstream"`
	Listen        string         `yaml:"listen"`
	Mode          string         `yaml:"mode"` // ports, single or sni
	BasePort      int            `yaml:"base-port"`
	Advertise     string         `yaml:"advertise"`
	PassUnknown   bool           `yaml:"pass-unknown"`
	ProxyProtocol bool           `yaml:"proxy-protocol"`
	TLS           *listenerTLS   `yaml:"tls" security:"true"`
	SASL          *sasl          `yaml:"sasl" security:"true"`
	UpstreamTLS   upstreamSwitch `yaml:"upstream-tls"`
	UpstreamSASL  *credentials   `yaml:"upstream-sasl" security:"true"`
	UpstreamProxy string         `yaml:"upstream-proxy"`

	BrokerAddresses []brokerAddress `yaml:"broker-addresses"`

	Standby    *standby      `yaml:"standby"`
	SwitchSASL *credentials  `yaml:"switch-sasl" security:"true"`
	Filters    []filterEntry `yaml:"filters"`
	Routes     []route       `yaml:"routes"`

	AdvertiseBrokers string        `yaml:"advertise-brokers"`
	IdleTimeout      time.Duration `yaml:"idle-timeout"`
	MaxLifetime      time.Duration `yaml:"max-lifetime"`

	Groups      []group `yaml:"groups"`
	GroupsFile  string  `yaml:"groups-file"`  // a file with a list like Groups
	GroupsClaim string  `yaml:"groups-claim"` // of bearer tokens
	// PrincipalsFile has the settings of the brokers that say how users are named.
	PrincipalsFile string `yaml:"principals-file"`
	// TokensSASL is the login with which the proxy asks for the owners of delegation tokens.
	TokensSASL *credentials `yaml:"tokens-sasl" security:"true"`
}

// route has the topics of a cluster that live elsewhere, and says how the proxy gets there.
type route struct {
	Topics        []string       `yaml:"topics"`
	Renamed       []renamedTopic `yaml:"renamed"`
	Upstream      []string       `yaml:"upstream"`
	UpstreamTLS   upstreamSwitch `yaml:"upstream-tls"`
	UpstreamSASL  *credentials   `yaml:"upstream-sasl" security:"true"`
	UpstreamProxy string         `yaml:"upstream-proxy"`

	BrokerAddresses []brokerAddress `yaml:"broker-addresses"`
}

// brokerAddress says where brokers are reached that advertise another address.
type brokerAddress struct {
	Advertised string `yaml:"advertised"`
	ConnectTo  string `yaml:"connect-to"`
	ServerName string `yaml:"server-name"`
}

type renamedTopic struct {
	Topic         string `yaml:"topic"`
	UpstreamTopic string `yaml:"upstream-topic"`
}

// standby is a second upstream cluster. Its keys are those of a cluster.
type standby struct {
	Upstream      []string       `yaml:"upstream"`
	UpstreamTLS   upstreamSwitch `yaml:"upstream-tls"`
	UpstreamSASL  *credentials   `yaml:"upstream-sasl" security:"true"`
	UpstreamProxy string         `yaml:"upstream-proxy"`

	BrokerAddresses []brokerAddress `yaml:"broker-addresses"`
}

// listenerTLS is TLS with clients.
type listenerTLS struct {
	certificates
	ClientAuth      string   `yaml:"client-auth"` // required or requested
	RevocationLists []string `yaml:"revocation-lists"`
}

// upstreamTLS is TLS with brokers.
type upstreamTLS struct {
	certificates
	ServerName string `yaml:"server-name"`
}

type certificates struct {
	Cert string `yaml:"cert"`
	Key  string `yaml:"key"`
	CA   string `yaml:"ca"`

	KeyPassword     string `yaml:"key-password"`
	KeyPasswordFile string `yaml:"key-password-file"`
	KeyPasswordEnv  string `yaml:"key-password-env"`
}

type sasl struct {
	Mechanisms []string      `yaml:"mechanisms"`
	Users      []user        `yaml:"users"`
	UsersFile  string        `yaml:"users-file"` // a file with a list like Users
	Session    time.Duration `yaml:"session"`
	// SettingsFile has the settings of a Kafka listener for mechanisms without passwords.
	SettingsFile string     `yaml:"settings-file"`
	LDAP         *directory `yaml:"ldap" security:"true"`
}

// directory has further users, which log in with PLAIN.
type directory struct {
	URL    string `yaml:"url"`
	CA     string `yaml:"ca"`
	UserDN string `yaml:"user-dn"`
	Base   string `yaml:"base"`
	Filter string `yaml:"filter"`
	BindDN string `yaml:"bind-dn"`

	GroupAttribute string `yaml:"group-attribute"`

	BindPasswordFile string `yaml:"bind-password-file"`
	BindPasswordEnv  string `yaml:"bind-password-env"`
}

type user struct {
	Name         string `yaml:"name"`
	Password     string `yaml:"password"`
	PasswordFile string `yaml:"password-file"`
	PasswordEnv  string `yaml:"password-env"`
}

// group is a group of users, for the rules of filters.
type group struct {
	Name  string   `yaml:"name"`
	Users []string `yaml:"users"` // names, where * matches any characters
	// MemberOf are the groups as the logins of their members name them.
	MemberOf []string `yaml:"member-of"`
}

type credentials struct {
	Mechanism    string `yaml:"mechanism"`
	User         string `yaml:"user"`
	Password     string `yaml:"password"`
	PasswordFile string `yaml:"password-file"`
	PasswordEnv  string `yaml:"password-env"`
	// SettingsFile has the configs of a Kafka client, instead of the other keys: sasl.*, and for
	// loadUpstreamTLS security.protocol and ssl.*.
	SettingsFile string `yaml:"settings-file"`
}
