// A program that uses a running network.
import { trustGenesis } from 'diseq'
import { observeBacklog } from './observed.js'
import { genesis, nodes } from './settings.js'

observeBacklog({ nodes, trust: trustGenesis(genesis).value })
