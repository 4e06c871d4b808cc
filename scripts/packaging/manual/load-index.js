// This code replaces the line of mdBook's searcher.js that loads the search index with every page.
// The index has several megabytes, so it is loaded only when the reader wants to search.
const loadIndex = () => loadScript(`${path_to_root}searchindex.js`, 'search-index');
if (new URLSearchParams(location.search).has('search')) {
  // The URL has a search to repeat.
  loadIndex();
} else {
  // This highlights the words of a search that has led to this page, which needs no index.
  doSearchOrMarkFromUrl();
  const untilOpened = new AbortController();
  const openSearch = (event) => {
    event.preventDefault();
    untilOpened.abort();
    showSearch(true);
    window.scrollTo(0, 0);
    searchbar.focus();
    loadIndex();
    // mdBook closes the search bar when the index has arrived. Open it again, and search for what
    // the reader has typed meanwhile.
    document.getElementById('search-index').addEventListener('load', () => {
      showSearch(true);
      searchbar.focus();
      searchbarKeyUpHandler();
    });
  };
  const onKey = (event) => {
    if (event.key === 's' && !event.ctrlKey && !event.metaKey && !event.altKey) openSearch(event);
  };
  searchicon.addEventListener('click', openSearch, { signal: untilOpened.signal });
  document.addEventListener('keydown', onKey, { signal: untilOpened.signal });
}
