import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cgroupMemoryBytes, tasksMax } from '../../../../src/node/process/process-limits.ts'

const system = (cgroups: string, files: Record<string, string>) => (path: string) =>
  path === '/proc/self/cgroup' ? cgroups : (files[path.replace('/sys/fs/cgroup/', '')] ?? '')

test("the memory limit is the lowest of the process's cgroup and those above it", () => {
  const cases: [string, Record<string, string>, number][] = [
    ['0::/a/b\n', { 'a/b/memory.max': 'max\n', 'a/memory.max': '500\n', 'c/memory.max': '1\n' }, 500],
    ['0::/a/b\n', { 'a/b/memory.max': '400\n', 'a/memory.max': '500\n' }, 400],
    ['0::/a:b/c\n', { 'a:b/memory.high': '300\n', 'memory.max': '500\n' }, 300],
    ['0::/\n', { 'memory.max': '500\n' }, 500],
    ['8:pids:/c\n4:cpu,memory:/a/b\n0::/\n', { 'memory/a/memory.limit_in_bytes': '500\n' }, 500],
    ['4:memory:/pod/b\n', { 'memory/memory.stat': 'rss 1\nhierarchical_memory_limit 500\n' }, 500],
    ['0::/a\n', { 'a/memory.max': 'max\n' }, Infinity],
    ['', {}, Infinity],
  ]
  for (const [cgroups, files, limit] of cases) assert.equal(cgroupMemoryBytes(system(cgroups, files)), limit)
})

test("the limit on tasks is the lowest of the cgroups' and the user's", () => {
  const limits = (soft: string) => ({
    '/proc/self/limits': `Max processes   ${soft}   unlimited   processes\n`,
  })
  assert.equal(tasksMax(system('0::/a/b\n', { 'a/pids.max': '80\n', ...limits('90') })), 80)
  assert.equal(tasksMax(system('8:pids:/a\n', { 'pids/a/pids.max': '80\n', ...limits('70') })), 70)
  assert.equal(tasksMax(system('0::/\n', { 'pids.max': 'max\n', ...limits('unlimited') })), Infinity)
})
