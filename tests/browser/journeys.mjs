// Journeys through the web UI in a real browser: `node journeys.mjs CHROMIUM NODE_MODULES JOURNEY URL [VALUE…]`.
//
// A journey fails with an assertion or when something does not appear in time.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { tmpdir } from 'node:os';
import { mkdtemp, readFile, rm } from 'node:fs/promises';

const [executablePath, modules, journey, url, ...values] = process.argv.slice(2);
const require = createRequire(join(resolve(modules), 'index.js'));
const { chromium } = require('playwright-core');
const TIMEOUT = 30_000;
/** Each key by itself, as people type. */
const TYPING = { delay: 100 };
const PHONE = { width: 390, height: 800 };
const DESKTOP = { width: 1280, height: 800 };

/** Opens the first page, whose search box gets the focus with the first picture: keys before that are lost. */
async function openSearch(page) {
  await page.goto(url);
  await page.waitForFunction(() => document.activeElement?.id === 'q');
}

const journeys = {
  /** Types a query, opens a result by keys, and comes back to the same place. */
  async search(page) {
    await openSearch(page);
    await page.keyboard.type('needle', TYPING);
    await page.waitForURL('**/search?q=needle');
    // Counts follow, and one of them narrows the query.
    await page.waitForSelector('#total:has-text("31 files in")');
    await page.click('#facets a:has-text("Rust")');
    await page.waitForURL('**/search?q=needle%20lang%3ARust');
    await page.locator('.hit').last().scrollIntoViewIfNeeded();
    await page.evaluate(() => document.activeElement.blur());
    await page.keyboard.press('j');
    await page.keyboard.press('j');
    const link = await page.evaluate(() => document.activeElement.getAttribute('href'));
    const place = await page.evaluate(() => scrollY);
    await page.keyboard.press('Enter');
    await page.waitForSelector('.numbers a.on');
    assert.ok(page.url().endsWith(link), `${page.url()} is not ${link}`);
    await page.goBack();
    await page.waitForSelector('.hit');
    assert.equal(await page.inputValue('#q'), 'needle lang:Rust');
    await page.waitForFunction((before) => Math.abs(scrollY - before) < 5, place);
  },

  /** An answer that comes late does not replace a newer one. */
  async late(page) {
    let release;
    const released = new Promise((done) => { release = done; });
    await page.route(/part=results&q=nee$/, async (route) => {
      await released;
      // The page no longer waits for it.
      await route.continue().catch(() => {});
    });
    await openSearch(page);
    const asked = page.waitForRequest(/part=results&q=nee$/);
    await page.keyboard.type('nee');
    await asked;
    await page.keyboard.type('dle lang:python');
    await page.waitForSelector('.hit:has-text(".py")');
    release();
    await page.keyboard.press('End');
    await page.waitForSelector('#facets .total');
    assert.equal(await page.locator('.hit:has-text(".rs")').count(), 0);
  },

  /** Qualifiers and their values are completed. */
  async completion(page) {
    await openSearch(page);
    await page.keyboard.type('needle la', TYPING);
    await page.waitForSelector('#suggestions li');
    await page.keyboard.press('Tab');
    await page.keyboard.type('pyth', TYPING);
    await page.waitForSelector('#suggestions li:has-text("lang:Python")');
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    assert.equal(await page.inputValue('#q'), 'needle lang:Python ');
    await page.waitForSelector('.hit:has-text(".py")');
  },

  /** All matches of a file appear where it stands. */
  async matches(page) {
    await page.goto(`${url}/search?q=often+(lang:python+OR+file:m1)`);
    const [files, file] = [await page.locator('.hit').count(), page.locator('.hit:has-text("till.py")')];
    assert.ok(await file.locator('mark').count() < 40);
    await file.locator('a:has-text("All matches in this file")').click();
    await file.locator('mark').nth(39).waitFor({ state: 'attached' });
    assert.equal(await page.locator('.hit').count(), files);
  },

  /** A range of lines is marked, and a name leads to its definition. */
  async file(page) {
    await page.goto(`${url}${values[0]}#L2-L3`);
    await page.waitForFunction(() => document.querySelectorAll('.numbers a.on').length === 2);
    await page.dblclick('.text .f >> nth=0');
    await page.click('#names a:has-text("Definitions")');
    await page.waitForSelector('.hit mark.def');
  },

  /** A page leads to the sign-in with a token and back; a request is approved; the session ends. */
  async token(page) {
    const [token, request] = values;
    await page.goto(`${url}${request}`);
    await page.fill('#token', token);
    await page.click('button:has-text("Sign in")');
    await page.waitForURL(`${url}${request}`);
    await page.fill('#comment', 'useful');
    await page.click('button:has-text("Approve")');
    await page.waitForSelector('.state.approved');
    await page.waitForSelector('dd a[href^="/r/"]');
    await page.click('button:has-text("Sign out")');
    await page.waitForURL('**/sign-in');
    await page.goto(`${url}/repositories`);
    assert.equal(new URL(page.url()).pathname, '/sign-in');
  },

  /** A page leads to the identity provider and back. */
  async provider(page) {
    await page.goto(`${url}/search?q=needle`);
    await page.click('a:has-text("Continue with")');
    await page.fill('input[name=login]', 'ann');
    await page.fill('input[name=password]', 'any');
    await page.click('button[type=submit]');
    await page.click('button:has-text("Continue")');
    await page.waitForURL(`${url}/search?q=needle`);
    await page.waitForSelector('.who:has-text("ann")');
  },

  /** No page has barriers that axe finds, in either colour scheme, or is wider than a phone. */
  async barriers(page) {
    const axe = await readFile(require.resolve('axe-core/axe.min.js'), 'utf8');
    const found = [];
    const token = values.find((value) => !value.startsWith('/'));
    if (token) {
      await page.goto(`${url}/sign-in`);
      await page.fill('#token', token);
      await page.click('button:has-text("Sign in")');
      await page.waitForURL(`${url}/`);
    }
    for (const path of values.filter((value) => value.startsWith('/'))) {
      for (const colorScheme of ['light', 'dark']) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize(colorScheme === 'light' ? DESKTOP : PHONE);
        await page.goto(`${url}${path}`);
        // What the policy of the pages forbids to others.
        await page.evaluate(axe);
        const { violations } = await page.evaluate(() => globalThis.axe.run());
        for (const { id, nodes } of violations) {
          found.push(`${path} (${colorScheme}): ${id}: ${nodes.map((node) => node.html).slice(0, 3).join(' ')}`);
        }
        const wide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
        if (wide > 0) found.push(`${path} is ${wide} pixels wider than the window`);
      }
    }
    assert.deepEqual(found, []);
  },
};

const profile = await mkdtemp(join(tmpdir(), 'aeterna-test-browser-'));
const browser = await chromium.launchPersistentContext(profile, {
  executablePath,
  viewport: DESKTOP,
  args: [
    '--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
    '--disable-component-update', '--disable-sync',
  ],
});
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT);
  const errors = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  // Such as what the content security policy refuses.
  page.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) errors.push(message.text());
  });
  await journeys[journey](page);
  assert.deepEqual(errors, []);
} finally {
  await browser.close();
  await rm(profile, { recursive: true, force: true });
}
