package lint

import "strings"

// compatibilityStart is the section about the checks of the configuration. ´ stands for a backquote.
var compatibilityStart = strings.ReplaceAll(`
## Checks at startup

Weir checks its configuration like Kafka 4.4, or like 2.8 and 3.9 if it has ´zookeeper.connect´ and no ´process.roles´.
With these, it starts and warns:

| Configuration | Effect in Weir |
|---|---|
| a trust store without trusted certificates, no key store, or a SASL mechanism without a login module, unless nodes need it | [it admits nobody](../operate/security.md#enable-tls) |
| an unknown ´ssl.endpoint.identification.algorithm´, unless nodes use that listener | host names are verified |
| an invalid value for a listener that does not exist | ignored |
| a controller's address with ´NAME://´ or without a host | the name is skipped, and the host is ´localhost´ |
| a listener on ´[::]´, or an additional one on ´0.0.0.0´, that is not in ´advertised.listeners´ | advertised with the machine's name |
| ´log.segment.bytes´, ´metadata.log.segment.bytes´ or ´num.replica.fetchers´ that only Kafka 3 allows | Kafka 4's minimum applies |
| with ´zookeeper.connect´: empty list items, and values that meant unset, such as ´node.id=-1´ or an empty ´process.roles´ | ignored |
| with ´zookeeper.connect´: ´host.name´, ´port´ | ignored, as in Kafka 3 |
| with ´zookeeper.connect´: ´advertised.host.name´, ´advertised.port´ | used if ´advertised.listeners´ is unset, and the only listener is ´PLAINTEXT´ on ´0.0.0.0´ |

The [image](../operate/image.md) has defaults for both lists of listeners, so the last two rows do not apply to a file that is mounted there.

Weir fails to start with these, although Kafka accepts them:

| Configuration | Kafka | Reason |
|---|---|---|
| [security configs that Weir cannot honor](../operate/security.md#security-configs-that-weir-cannot-honor), custom JAAS login modules | all | ignoring them could admit other users |
| OAUTHBEARER with a JWKS URL, but no validator class; adding that URL dynamically is rejected too | all | it would accept unsigned tokens |
| a custom ´replica.selector.class´ or assignor | all | Weir loads no Java classes |
| a key store without a usable key, a trust store with only unreadable certificates, or only TLS versions before 1.2 or cipher suites that Go lacks | all | the listener cannot work as configured |
| another mechanism's module in the ´sasl.jaas.config´ of a listener's only mechanism, or of the one between nodes | all | Weir takes users only from the mechanism's own module |
| a port outside 0 to 65535, or ´[::]´ in ´advertised.listeners´ | all | no client can connect |
| ´controller.quorum.voters´ with other nodes, but no ´process.roles´ | up to 3.9 | each node could form its own cluster |
| different values of ´node.id´ and ´broker.id´ | 2.8 | the id decides which data a node owns |
| with ´process.roles´: the empty items and unset values above, or an id in ´controller.quorum.bootstrap.servers´ | 3.9 | invalid in Kafka 4.4 |
| negative ´controller.quorum.*.ms´ or ´num.replica.fetchers´, ´group.share.partition.max.record.locks´ above its limit | 3.9 | invalid in Kafka 4.4 |
| ´log.cleaner.*´ or ´leader.imbalance.check.interval.seconds´ out of range | 2.8 | invalid in Kafka 3.9 and 4.4 |
`, "´", "`")
