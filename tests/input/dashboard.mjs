// dashboard.mjs ORIGIN KIND NAME: submits the dashboard's search form, and prints the cells of the result as JSON.
const [origin, kind, name] = process.argv.slice(2);

class Element {
  children = [];
  append = (...more) => void this.children.push(...more);
  createTHead = () => new Element();
  insertRow = () => new Element();
  createTBody = () => this;
  addEventListener = (_, listener) => (this.submit = listener);
  replaceChildren = (found) => {
    console.log(
      JSON.stringify(
        found.children?.map((row) => row.children.map((cell) => cell.textContent)) ?? found,
      ),
    );
    process.exit(0);
  };
}

const elements = {
  look: new Element(),
  found: new Element(),
  kind: { value: kind },
  name: { value: name },
};
const document = { getElementById: (id) => elements[id], createElement: () => new Element() };
const relative = (path, how) => fetch(origin + path, how);
new Function('document', 'fetch', await (await relative('/dashboard/lookup.js')).text())(
  document,
  relative,
);
elements.look.submit({ preventDefault() {} });
