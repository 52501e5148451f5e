// The platforms that the library runs on. platforms.test.ts runs each row, and the client guide shows them.

export interface Platform {
  /** The first cell of its row in the guide. */
  readonly title: string
  /** What verifies signatures. */
  readonly signatures: 'libsodium, threads' | 'libsodium' | 'OpenSSL, threads' | 'OpenSSL' | 'JavaScript'
  /** Shell scripts, each of which runs one program of app/. In `require/` are their CommonJS versions. `$OUT` is an empty
   *  folder outside the project, and `$REPORT` the file that the program reports to. */
  readonly scripts: readonly string[]
}

const inYarnProject = `cp -r *.js require "$OUT" && cd "$OUT" && echo '{"type":"module"}' > package.json && yarn add "diseq@file:$TARBALL" "diseq-client@file:$CLIENT_TARBALL" "$SODIUM"`

export const platforms: readonly Platform[] = [
  {
    title: 'Node',
    signatures: 'libsodium, threads',
    scripts: ['node own-network.js', 'node require/program.js'],
  },
  {
    title: 'Node without a working `sodium-native`',
    signatures: 'OpenSSL, threads',
    scripts: [
      `mv node_modules/sodium-native "$OUT" && trap 'mv "$OUT/sodium-native" node_modules' EXIT && node own-network.js`,
    ],
  },
  {
    title: 'Bun',
    signatures: 'libsodium, threads',
    scripts: ['bun own-network.js', 'bun require/program.js'],
  },
  { title: 'Deno', signatures: 'JavaScript', scripts: ['deno run -A own-network.js'] },
  {
    title: "Yarn's Plug'n'Play",
    signatures: 'libsodium',
    scripts: [
      `${inYarnProject} && yarn node own-network.js`,
      `${inYarnProject} && yarn node require/program.js`,
    ],
  },
  {
    title: 'Vitest',
    signatures: 'libsodium, threads',
    scripts: ['cp own-network.js own-network.spec.js && vitest run --globals own-network.spec.js'],
  },
  {
    title: 'Jest',
    signatures: 'JavaScript',
    scripts: ['jest --cacheDirectory "$OUT" --testRegex require/own-network.js'],
  },
  {
    title: 'a deployment traced by `@vercel/nft`',
    signatures: 'OpenSSL',
    scripts: ['program.js', 'require/program.js'].map(
      (program) => `node trace.mjs ${program} "$OUT" && node "$OUT/${program}"`,
    ),
  },
  {
    title: 'a server bundle of esbuild, Bun or Vite',
    signatures: 'OpenSSL',
    scripts: [
      'esbuild program.js --bundle --platform=node --format=esm --outfile=beside.js && node beside.js',
      'esbuild require/program.js --bundle --platform=node --minify --outdir="$OUT" && node "$OUT/program.js"',
      'bun build program.js --target=node --outfile=beside.js && node beside.js',
      'bun build program.js --compile --minify --outfile="$OUT/program" && "$OUT/program"',
      'echo "export default { ssr: { noExternal: true } }" > ssr.config.js && vite build -c ssr.config.js --ssr program.js && node dist/program.js',
    ],
  },
  {
    title: 'a browser bundle of esbuild, Bun or Vite',
    signatures: 'JavaScript',
    scripts: [
      'esbuild page.js --bundle --minify --outdir="$OUT"',
      'bun build page.js --target=browser --outdir="$OUT"',
      `echo '<script type="module" src="page.js"></script>' > index.html && vite build && cp dist/assets/*.js "$OUT/page.js"`,
    ].map((build) => `${build} && node as-browser.mjs "$OUT/page.js" > "$REPORT"`),
  },
]
