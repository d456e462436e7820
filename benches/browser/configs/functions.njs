// version.js and link.js for nginx.
import crypto from 'crypto';

function unversioned(request) {
  return request.uri.replace(/^\/v\d+/, '');
}

function language(request) {
  return (request.headersIn['Accept-Language'] || 'en').slice(0, 2);
}

function linked(request) {
  const query = request.args;
  const names = Object.keys(query).filter((name) => name !== 'digest').sort();
  const text = `${request.uri}?${names.map((name) => `${name}=${query[name]}`).join('&')}`;
  const digest = crypto.createHmac('sha256', 'a secret of this bench').update(text).digest('hex');
  if (digest !== query.digest || query.expires < Date.now() / 1000) {
    return '';
  }
  return request.uri.slice('/link'.length);
}

export default { unversioned, language, linked };
