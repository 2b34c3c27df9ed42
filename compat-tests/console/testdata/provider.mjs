// Configures an OpenID Connect provider from npm.
// Arguments: the package, the port, a PEM file with a key and its certificate, the redirect URI.
import {readFileSync} from "node:fs";
import {createServer} from "node:https";

const [name, port, pemFile, callback] = process.argv.slice(2);
const issuer = `https://localhost:${port}`, pem = readFileSync(pemFile), library = await import(name);
let handler;
if (name === "oidc-provider") {
  handler = new library.default(issuer, {
    clients: [{client_id: "weir", client_secret: "hush +/", redirect_uris: [callback]}],
    pkce: {required: () => true},
    features: {resourceIndicators: {
      useGrantedResource: () => true,
      getResourceServerInfo: () => ({scope: "kafka", audience: "kafka", accessTokenFormat: "jwt"}),
    }},
  }).callback();
} else {
  const mock = new library.OAuth2Server();
  await mock.issuer.keys.generate("RS256");
  mock.issuer.url = issuer;
  handler = mock.service.requestHandler;
}
createServer({key: pem, cert: pem}, handler).listen(port, "127.0.0.1");
