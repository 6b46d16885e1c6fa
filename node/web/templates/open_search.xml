<?xml version="1.0" encoding="UTF-8"?>
<OpenSearchDescription xmlns="http://a9.com/-/spec/opensearch/1.1/">
<ShortName>Aeterna</ShortName>
<Description>Search code</Description>
<InputEncoding>UTF-8</InputEncoding>
<Image width="32" height="32" type="image/svg+xml">{{ server }}/assets/icon.svg</Image>
<Url type="text/html" template="{{ server }}/search?q={searchTerms}"/>
</OpenSearchDescription>
