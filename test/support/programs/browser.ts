// A real Chromium (Debian's `chromium`, or the one in CHROMIUM_PATH).
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { defer, type TestScope } from '../scope.ts'
import { deadlineMs } from '../wait.ts'

const { chromium } = createRequire(import.meta.url)('playwright-core')

/** Chromium has no sandbox for root. The other flags stop its background traffic. */
const browserArgs = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]

const candidates = [
  process.env.CHROMIUM_PATH ?? '',
  '/usr/bin/chromium',
  '/usr/bin/chromium-browser',
  '/usr/bin/google-chrome',
]
const executablePath = candidates.find((path) => path !== '' && existsSync(path))

/** The reason to skip a test that needs a browser; false if there is one. */
export const noBrowser = executablePath === undefined ? 'there is no Chromium' : false

/** Closes when the test ends. */
export async function aBrowser(test: TestScope) {
  const browser = await chromium.launch({ executablePath, args: browserArgs })
  defer(test, () => browser.close())
  // Playwright's own deadline of 30 s is too short for an overloaded machine.
  for (const method of ['newPage', 'newContext']) {
    const create = browser[method].bind(browser)
    browser[method] = async (options?: object) => {
      const created = await create(options)
      created.setDefaultTimeout(deadlineMs)
      return created
    }
  }
  return browser
}
