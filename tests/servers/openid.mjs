// An OpenID Connect provider for tests, as `cargo xtask test` starts it: `node openid.mjs PORT NODE_MODULES`.
//
// It listens on loopback and accepts any user name. The client `aeterna` signs people in, with a callback at
// any loopback port or with a device code. The client `exporter` gets access tokens for any `resource`. Both
// have the secret `for-tests-only`. `POST /test/rotate` adds a signature key and uses it from then on.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const [port, modules] = process.argv.slice(2);
if (!port || !modules) throw new Error('usage: node openid.mjs PORT NODE_MODULES');
if (!URL.parse) throw new Error(`Node.js 22 or newer is needed; this is ${process.version}`);
const { Provider } = await import(pathToFileURL(join(resolve(modules), 'oidc-provider/lib/index.js')));

const GROUPS = { ann: ['backend', 'leads'], bob: ['backend'] };
const SECRET = 'for-tests-only';
// Older keys stay published for tokens in use.
const PUBLISHED_KEYS = 4;

const configuration = {
  clients: [
    {
      client_id: 'aeterna',
      client_secret: SECRET,
      application_type: 'native',
      redirect_uris: ['http://127.0.0.1/auth/callback'],
      grant_types: ['authorization_code', 'refresh_token', 'urn:ietf:params:oauth:grant-type:device_code'],
    },
    {
      client_id: 'exporter',
      client_secret: SECRET,
      redirect_uris: [],
      response_types: [],
      grant_types: ['client_credentials'],
    },
  ],
  scopes: ['openid', 'offline_access', 'groups'],
  claims: { openid: ['sub'], groups: ['groups'], email: ['email', 'email_verified'] },
  // Like most providers, put claims in ID tokens as well as at the userinfo endpoint.
  conformIdTokenClaims: false,
  findAccount: (_, name) => ({
    accountId: name,
    claims: () => ({
      sub: name, email: `${name}@example.com`, email_verified: true, groups: GROUPS[name] ?? [],
    }),
  }),
  issueRefreshToken: (_, client) => client.grantTypeAllowed('refresh_token'),
  extraTokenClaims: (_, token) => (token.kind === 'ClientCredentials' ? { groups: ['services'] } : undefined),
  features: {
    clientCredentials: { enabled: true },
    deviceFlow: { enabled: true },
    resourceIndicators: {
      enabled: true,
      getResourceServerInfo: (_, resource) => ({ audience: resource, scope: '', accessTokenFormat: 'jwt' }),
    },
  },
  cookies: { keys: [SECRET] },
};

const keys = [];
let answer;

// Providers read their keys at their creation. All of them share the sessions in this process's memory.
function rotate() {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  keys.unshift({ ...privateKey.export({ format: 'jwk' }), kid: randomUUID(), use: 'sig', alg: 'RS256' });
  keys.splice(PUBLISHED_KEYS);
  const provider = new Provider(`http://127.0.0.1:${port}`, { ...configuration, jwks: { keys: [...keys] } });
  answer = provider.callback();
}

rotate();
createServer((request, response) => {
  if (request.method === 'POST' && request.url === '/test/rotate') {
    rotate();
    response.writeHead(204).end();
  } else {
    answer(request, response);
  }
}).listen(Number(port), '127.0.0.1');
