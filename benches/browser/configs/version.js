// Removes the version from a URL, and passes the viewer's language on.
function handler(event) {
  const request = event.request;
  const language = request.headers['accept-language'];
  request.uri = request.uri.replace(/^\/v\d+/, '');
  request.headers['x-language'] = { value: language ? language.value.slice(0, 2) : 'en' };
  return request;
}
