// Checks the accessibility of pages with axe.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Returns the accessibility violations in the current page, each as its rule and its first elements. */
export async function findBarriers(page, modules) {
  if (!(await page.evaluate(() => 'axe' in globalThis))) {
    // The source is evaluated directly, because the content security policy forbids injected scripts.
    await page.evaluate(`${await readFile(join(modules, 'axe-core/axe.min.js'), 'utf8')}\n;undefined`);
  }
  // All rules run. Describing the elements that pass, and sending them to this process, would take most of the time.
  return page.evaluate(async () => {
    const { violations } = await globalThis.axe.run({ resultTypes: ['violations'] });
    return violations.map(({ id, nodes }) => `${id}: ${nodes.map((node) => node.html).slice(0, 3).join(' ')}`);
  });
}
