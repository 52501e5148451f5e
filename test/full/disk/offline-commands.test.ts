// `inspect` and `check` leave a home as usable as they found it, and read one that they cannot write.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, lstatSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { commandFile } from '../../support/command.ts'
import { TestNetwork } from '../../support/processes.ts'
import { tempDir } from '../../support/scope.ts'
import { childEnvironment, runProgram } from '../../support/spawn.ts'

const filesOf = (home: string) =>
  readdirSync(home, { recursive: true, encoding: 'utf8' }).map((name) => {
    const { uid, size, mtimeMs } = lstatSync(join(home, name))
    return { name, uid, size, mtimeMs }
  })

test('the offline commands', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  await network.finalize('x'.repeat(100_000))
  const { home } = network.node(0)
  await network.node(0).kill()
  const env = { ...childEnvironment, TMPDIR: tempDir(t) }
  const diseq = async (...args: string[]) => {
    const { code, out, err } = await runProgram(t, process.execPath, [commandFile, ...args, '--home', home], {
      env,
    })
    assert.equal(code, 0, err)
    return out
  }

  await t.test('read a write-protected snapshot, and change nothing', async () => {
    execFileSync('chmod', ['-R', 'a-w', home])
    try {
      const before = filesOf(home)
      assert.match(await diseq('inspect'), /^final height +1 /m)
      assert.match(await diseq('check'), /OK: verified up to block 1\./)
      assert.deepEqual([filesOf(home), readdirSync(env.TMPDIR)], [before, []])
    } finally {
      execFileSync('chmod', ['-R', 'u+w', home])
    }
  })

  const skip = process.geteuid?.() !== 0 && 'needs root'
  await t.test('give the files that root creates to the home’s owner, and no others', { skip }, async () => {
    for (let path = dirname(home); path.startsWith(`${tmpdir()}/`); path = dirname(path))
      chmodSync(path, 0o755)
    execFileSync('chown', ['-R', '1234:1234', home])
    execFileSync('chown', ['0', join(home, 'config.yaml')])
    for (const args of [['inspect'], ['check'], ['signing', 'resume']]) {
      await diseq(...args)
      const others = filesOf(home).filter(({ uid }) => uid !== 1234)
      assert.deepEqual(
        others.map(({ name }) => name),
        ['config.yaml'],
        args.join(' '),
      )
    }
  })
})
