import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createLogger } from '../../../../src/node/process/log.ts'

/** Logs far more than a pipe and the logger keep, tells so on standard output, and ends when its input does. */
const program = (logFormat: string) => `
  import { createLogger } from '${new URL('../../../../src/node/process/log.ts', import.meta.url).href}'
  const log = createLogger({ logLevel: 'info', logFormat: '${logFormat}' })
  for (let line = 0; line < 4000; line += 1) log.info({ line, filling: 'x'.repeat(1000) }, 'a line')
  process.stdout.write('went on')
  process.stdin.on('end', () => log.info('the last line')).resume()
`

for (const logFormat of ['json', 'pretty']) {
  test(`a process whose ${logFormat} log nobody reads goes on, and its reader misses whole lines only`, async (t) => {
    const child = spawn(process.execPath, ['--input-type=module', '--eval', program(logFormat)])
    t.after(() => child.kill('SIGKILL'))
    const [said] = await once(child.stdout, 'data', { signal: AbortSignal.timeout(60_000) })
    assert.equal(String(said), 'went on')

    const log = text(child.stderr)
    await once(child.stderr, 'data')
    child.stdin.end()
    const lines = (await log).trimEnd().split('\n')
    assert.ok(lines.at(-1)?.includes('the last line'))
    if (logFormat === 'json') for (const line of lines) assert.doesNotThrow(() => JSON.parse(line))
  })
}

/** Runs a command in a terminal that Ctrl-S has paused, with its own standard input and output. Resumes the terminal
 *  when a byte arrives on descriptor 3, and then copies what it shows to standard error. */
const pausedTerminal = `
import os, pty, subprocess, sys, termios
master, slave = pty.openpty()
termios.tcflow(slave, termios.TCOOFF)
subprocess.Popen(sys.argv[1:], stderr=slave)
os.read(3, 1)
termios.tcflow(slave, termios.TCOON)
while True:
    os.write(2, os.read(master, 65536))
`

test('a process goes on while its terminal is paused, and its log appears when the terminal resumes', {
  skip: spawnSync('python3', ['-V']).status !== 0 && 'python3 is missing',
}, async (t) => {
  const node = [process.execPath, '--input-type=module', '--eval', program('pretty')]
  const child = spawn('python3', ['-c', pausedTerminal, ...node], { stdio: ['pipe', 'pipe', 'pipe', 'pipe'] })
  t.after(() => {
    child.stdin.end()
    child.kill('SIGKILL')
  })
  const signal = AbortSignal.timeout(60_000)
  assert.equal(String(await once(child.stdout, 'data', { signal })), 'went on')
  child.stdio[3].write('q')
  assert.match(String(await once(child.stderr, 'data', { signal })), /a line/)
})

/** Runs a command in a paused controlling terminal, and prints whether the terminal still blocks for other programs. */
const sharedTerminal = `
import fcntl, os, pty, subprocess, sys, termios
master, slave = pty.openpty()
os.fchmod(slave, 0)
termios.tcflow(slave, termios.TCOOFF)
control = lambda: fcntl.ioctl(2, termios.TIOCSCTTY, 0)
child = subprocess.Popen(sys.argv[1:], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=slave, start_new_session=True, preexec_fn=control)
print(child.stdout.read(7).decode(), os.get_blocking(slave))
child.kill()
`

test('a process that may not reopen its terminal, as after su, leaves it blocking for others and still goes on', {
  skip:
    (process.platform !== 'linux' && 'only Linux has /proc') ||
    (spawnSync('python3', ['-V']).status !== 0 && 'python3 is missing'),
}, () => {
  const code = `if (process.getuid() === 0) process.setuid(65534)\n${program('json')}`
  const node = [process.execPath, '--input-type=module', '--eval', code]
  const { stdout, stderr } = spawnSync('python3', ['-c', sharedTerminal, ...node], { timeout: 60_000 })
  assert.equal(String(stdout), 'went on True\n', String(stderr))
})

test('a process waits once for its last lines, however many loggers it has', () => {
  createLogger({ logLevel: 'silent', logFormat: 'json' })
  const before = process.listenerCount('exit')
  createLogger({ logLevel: 'silent', logFormat: 'pretty' })
  assert.equal(process.listenerCount('exit'), before)
})
