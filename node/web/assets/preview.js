// Handles URL fragments that match no element of the rendered document.
export {};

function follow() {
  const source = document.getElementById('source');
  // Line anchors exist only in the source view.
  if (source instanceof HTMLAnchorElement && /^#L\d/.test(location.hash)) location.replace(source.href + location.hash);
  // Links that were written for a forge lack the prefix of the document's ids.
  else if (!document.querySelector(':target')) document.getElementById(`doc-${location.hash.slice(1)}`)?.scrollIntoView();
}

if (location.hash) follow();
addEventListener('hashchange', follow);
