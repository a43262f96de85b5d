// Two web workers, and a job worker that never listens. cfork replaces any worker that exits.
const { cfork } = require('cfork')
cfork({ exec: `${__dirname}/web.cjs`, slaves: [`${__dirname}/job.cjs`], count: 2 })
