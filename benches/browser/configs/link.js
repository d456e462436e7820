// Admits a link that has the HMAC of its path and its sorted parameters, and has not expired.
import crypto from 'crypto';

function handler(event) {
  const request = event.request;
  const query = request.querystring;
  const names = Object.keys(query).filter((name) => name !== 'digest').sort();
  const text = `${request.uri}?${names.map((name) => `${name}=${query[name].value}`).join('&')}`;
  const digest = crypto.createHmac('sha256', 'a secret of this bench').update(text).digest('hex');
  if (digest !== query.digest.value || query.expires.value < Date.now() / 1000) {
    return { statusCode: 403 };
  }
  request.uri = request.uri.slice('/link'.length);
  request.querystring = {};
  return request;
}
