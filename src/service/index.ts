// Installs a node as a systemd service with scheduled backups, and restores its server.
export { layoutOf } from './layout.ts'
export { planInstall, planUninstall } from './plan.ts'
export { serviceUser } from './plan-node.ts'
export { restoreServer } from './restore-server.ts'
export { runScheduledBackup } from './scheduled-backup.ts'
export { describeStep, type Plan, takeStep } from './steps.ts'
export { type Installed, survey, surveyInstalled } from './survey.ts'
export { type System, systemOf } from './system.ts'
