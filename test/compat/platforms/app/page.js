// The same without Node's modules, for browsers.
import { trustGenesis } from 'diseq'
import { runBacklog } from './backlog.js'
import { genesis, nodes } from './settings.js'

console.log('started')
runBacklog({ nodes, trust: trustGenesis(genesis).value }, console.log).then(() => console.log('JavaScript'))
