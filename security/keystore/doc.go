// Package keystore reads the key stores and trust stores that Kafka's ssl.* settings name: PEM,
// PKCS12, JKS and JCEKS.
//
// It decodes bytes to keys and certificates. Package security reads the files, and makes the TLS
// configuration. Start reading at Keys and Trusted. testdata/weir.txt shows what they return for
// stores that keytool and openssl made.
//
// Differs from Kafka:
//   - private keys of the kinds DSA, Ed448 and RSASSA-PSS, and keys on curves other than P-256,
//     P-384 and P-521, cannot be used, because TLS in Go does not support them. If a key store also
//     has other keys, the broker uses those.
//   - a certificate with a SHA-1 signature is rejected, also if a private authority signed it. Only
//     an authority in the trust store may have one.
//   - a client whose certificate has a malformed extension is rejected, for example if a URI in it
//     is not valid. Such certificates can be in key stores and trust stores.
//   - a key store in which a key has the certificate of another key is rejected.
//   - a JCEKS store with secret keys is rejected.
package keystore
