// A journey through oauth2-proxy: `node proxy.mjs CHROMIUM NODE_MODULES ADMINISTRATOR_TOKEN SIGNED_URL PLAIN_URL`.
//
// The proxy at the first URL passes on the ID token, and the other one sends plain headers.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

const [executablePath, modules, administrator, signed, plain] = process.argv.slice(2);
const require = createRequire(join(resolve(modules), 'index.js'));
const { chromium } = require('playwright-core');
const TIMEOUT = 60_000;
const ANN = 'ann@example.com';
const PROXY_PAGE = 'button:has-text("Sign in with")';

const bearer = (token) => ({ authorization: `Bearer ${token}` });

/** Signs in, creates a token with a form, and returns it. */
async function signIn(page, url) {
  await page.goto(`${url}/search?q=needle`);
  await page.click(PROXY_PAGE);
  await page.fill('input[name=login]', 'ann');
  await page.fill('input[name=password]', 'any');
  await page.click('button[type=submit]');
  await page.click('button:has-text("Continue")');
  await page.waitForSelector('.hit:has-text("cart.rs")');
  assert.equal(await page.innerText('.who'), ANN);
  await page.goto(`${url}/tokens`);
  await page.fill('#description', 'laptop');
  await page.press('#description', 'Enter');
  return page.innerText('code.secret');
}

/** Another port is another origin of the same site, so the browser sends the proxy's cookie with its form. */
async function postFromOtherOrigin(page, url) {
  await page.goto(`${url === signed ? plain : signed}/ping`);
  const form = `<form action="${url}/tokens" method="post"><button name="description" value="x">Go</button></form>`;
  await page.evaluate((html) => { document.body.innerHTML = html; }, form);
  const [response] = await Promise.all([page.waitForResponse(`${url}/tokens`), page.click('button')]);
  assert.equal(response.status(), 403);
  await page.waitForSelector('text=a page of another site');
}

async function journey(page, url) {
  const token = await signIn(page, url);
  const me = (headers) => fetch(`${url}/api/v1/me`, { headers });
  const { principal, roles, groups } = await (await me(bearer(token))).json();
  assert.deepEqual([principal, roles, groups], [ANN, ['developer', 'lead'], ['backend', 'leads']]);
  assert.equal((await (await page.request.get(`${url}/api/v1/me`)).json()).signIn, 'proxy');
  // The proxy lets anyone reach the API, but not with headers of their own.
  assert.equal((await me({ 'x-forwarded-email': ANN, 'x-forwarded-groups': 'leads' })).status, 401);
  await postFromOtherOrigin(page, url);

  const headers = { ...bearer(administrator), 'content-type': 'application/json' };
  const ended = await fetch(`${url}/api/v1/sign-out`, { method: 'POST', headers, body: JSON.stringify({ principal: ANN }) });
  assert.equal(ended.status, 200, await ended.text());
  assert.equal((await me(bearer(token))).status, 401);
  await page.goto(`${url}/repositories`);
  if (url === signed) {
    await page.waitForSelector('[role=alert]:has-text("an administrator has signed the person out")');
    await page.click('a:text-is("Sign in again")');
  } else {
    await page.click('.who');
    await page.click('button:text-is("Sign out")');
  }
  await page.waitForSelector(PROXY_PAGE);
  assert.equal((await page.request.get(`${url}/api/v1/me`)).status(), 401);
}

const browser = await chromium.launch({
  executablePath,
  args: [
    '--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
    '--disable-component-update', '--disable-sync',
  ],
});
try {
  // Each page has its own cookies.
  await Promise.all([signed, plain].map(async (url) => {
    const page = await browser.newPage();
    page.setDefaultTimeout(TIMEOUT);
    await journey(page, url).catch(async (error) => {
      console.error(`${page.url()} shows:\n${(await page.innerText('body')).slice(0, 2000)}`);
      throw error;
    });
  }));
} finally {
  await browser.close();
}
