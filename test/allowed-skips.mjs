// In CI, a skipped test fails the run unless the reason that it gives is listed here.

/** @type {{ reason: RegExp, because: string }[]} */
export const allowedSkips = [
  { reason: /^this machine has no IPv6$/, because: 'many containers have none, and it cannot be installed' },
  { reason: /^one core$/, because: 'the test needs two threads that run at the same time' },
  {
    reason: /^needs cgroup v1 or hybrid$/,
    because: '.ci/cluster cannot run on a machine that has only cgroup v2, and that is set at boot',
  },
]

if (process.platform !== 'linux')
  allowedSkips.push({
    reason: /^(needs root|only Linux has \/proc|the program taskset is missing)$/,
    because: 'the job on Linux runs these tests',
  })
