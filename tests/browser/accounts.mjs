// Links an account by signing in at Gitea: `node accounts.mjs CHROMIUM NODE_MODULES URL COOKIE LOGIN PASSWORD`.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

const [executablePath, modules, url, cookie, login, password] = process.argv.slice(2);
const require = createRequire(join(resolve(modules), 'index.js'));
const { chromium } = require('playwright-core');
const axe = await readFile(require.resolve('axe-core/axe.min.js'), 'utf8');
const TIMEOUT = 120_000;

async function assertNoBarriers(page) {
  await page.waitForLoadState();
  await page.evaluate(axe);
  const { violations } = await page.evaluate(() => globalThis.axe.run());
  assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), [], page.url());
}

async function journey(page) {
  await page.goto(`${url}/search?q=plan`);
  assert.match(await page.innerText('.unlinked'), /your account there is not linked/);
  assert.doesNotMatch(await page.innerText('main'), /hers/);
  await page.click('.unlinked a');
  await page.click('button:text-is("Link your account")');

  await page.fill('#user_name', login);
  await page.fill('#password', password);
  await page.press('#password', 'Enter');
  await page.click('#authorize-app');

  await page.waitForSelector(`td:has(b:text-is("${login}"))`);
  assert.equal(page.url(), `${url}/accounts`);
  await assertNoBarriers(page);
  await page.goto(`${url}/search?q=plan`);
  await page.waitForSelector('a[href*="/hers/-/file/README.md"]');
  assert.equal(await page.locator('.unlinked').count(), 0);
}

const browser = await chromium.launch({
  executablePath,
  args: [
    '--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
    '--disable-component-update', '--disable-sync',
  ],
});
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT);
  const [name, value] = cookie.split('=');
  await page.context().addCookies([{ name, value, url }]);
  await journey(page);
} finally {
  await browser.close();
}
