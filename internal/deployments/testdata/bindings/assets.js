export default (assets) => {
  const read = async (pathname) => {
    const file = await assets.unstable_getByPathname(pathname);
    return file && [file.contentType.split(";")[0], file.readableStream instanceof ReadableStream, await new Response(file.readableStream).text()];
  };
  return {
    "fetch": async () => (await assets.fetch("http://assets/pages/one")).text(),
    "by pathname": () => read("/pages/one.html"),
    "empty file by pathname": () => read("/empty.txt"),
    "pathnames are exact": () => Promise.all(["/pages/one", "/pages", "pages/one.html", "/absent.html"].map(read)),
  };
};
