// Only its syntax makes it an ES module.
let last = 0;

export default () => ++last;
