// Follows the fragments that a rendered document has no element for.
function follow() {
  const source = document.getElementById('source');
  // Only the source has lines.
  if (source && /^#L\d/.test(location.hash)) location.replace(source.href + location.hash);
  // Links that were written for a forge lack the prefix of the document's ids.
  else if (!document.querySelector(':target')) document.getElementById(`doc-${location.hash.slice(1)}`)?.scrollIntoView();
}

if (location.hash) follow();
addEventListener('hashchange', follow);
