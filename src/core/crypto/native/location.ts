// Finds the files of this folder at run time. A bundler moves our code into the user's program, where `import.meta.url` is
// undefined or names that program, and whatever lies beside it is not ours.

const ownName = /(?<=\/crypto\/native\/)location(?=\.[jt]s(\?.*)?$)/

/** The URL of a file in this folder, by its name without the extension. Undefined in a bundle. The file may still be
 *  missing, because a traced deployment has only the files that are imported. */
export function locate(name: string): URL | undefined {
  const here = String(import.meta.url)
  return ownName.test(here) ? new URL(here.replace(ownName, name)) : undefined
}
